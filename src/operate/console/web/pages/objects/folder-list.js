// The list of a folder or of a search: its bar, its rows, and the foot that says how much of the folder it covers.

import { isTransient } from "../../api/http.js";
import { fill, h } from "../../lib/dom.js";
import { count } from "../../lib/format.js";
import { href } from "../../lib/route.js";
import { button } from "../../ui/button.js";
import { problem } from "../../ui/notice.js";
import { uploads } from "../../uploads/queue.js";
import { folderOf } from "./keys.js";
import { idOf } from "./listing.js";
import { LongList } from "./long-list.js";
import { entryRow, titleRow } from "./rows.js";
import { KEYS_MAX } from "./scan.js";

import { selectionActions } from "./selection-actions.js";
import { Ticks } from "./ticks.js";

/** @typedef {import("./listing.js").Entry} Entry */
/** @typedef {import("./visits.js").Visit} Visit */

const REFRESH_MILLISECONDS = 1000;

/**
 * @param {Visit} visit
 * @param {HTMLElement} nothing shown if the whole folder has no entry to show
 */
export function folderList(visit, nothing) {
  const { address, scan } = visit;
  const showSelection = () => {
    const { entries, state } = scan;
    const listed = scan.search ? count(entries.length, "match", "matches") : count(entries.length, "item");
    const words = selection.size
      ? `${count(selection.size)} selected`
      : listed + (state === "complete" ? "" : " so far");
    // A screen reader hears the result, and not each page.
    summary.ariaLive = state === "reading" && !selection.size ? "off" : "polite";
    if (words !== summary.textContent) fill(summary, words);
    for (const box of list.querySelectorAll("input")) box.checked = selection.has(box.value);
    allBox.checked = selection.size > 0 && selection.size >= entries.length;
    allBox.indeterminate = selection.size > 0 && !allBox.checked;
    actions.hidden = selection.size === 0;
  };
  const onChange = () => {
    selection.prune();
    showSelection();
    nothing.hidden = scan.entries.length > 0 || scan.state !== "complete";
    foot.update();
  };
  const onChanged = () => {
    refresher.focus({ preventScroll: true });
    selection.setAll(false);
    scan.refresh();
  };
  const onSort = (/** @type {string} */ order) => {
    address.sort = order === "name" ? "" : order;
    showInUrl(address);
    list.sortBy(order);
  };

  const selection = new Ticks(scan, showSelection);
  const allBox = h("input", { type: "checkbox" });
  allBox.onchange = () => selection.setAll(allBox.checked);
  const list = new LongList(visit, {
    titles: titleRow(allBox, { order: scan.order, onSort }),
    row: (entry) => selectableRow(address, entry, selection),
    onExtend: (step) => selection.extend(step),
    onChange,
  });
  const { bucket, prefix } = address;
  const actions = selectionActions({ bucket, folder: folderOf(prefix), chosen: () => selection.chosen(), onChanged });
  actions.classList.add("list-actions");
  list.onkeydown = (event) => {
    const isAll = event.key === "a" && (event.ctrlKey || event.metaKey);
    if (isAll) event.preventDefault();
    if (isAll || event.key === "Escape") selection.setAll(isAll);
    if (event.key === "Delete" && selection.size > 0) actions.deleteChosen();
  };
  const summary = h("span", { role: "status", class: "muted" });
  const refresher = button("", () => scan.refresh(), { kind: "quiet", icon: "refresh", label: "Refresh" });
  const foot = listFoot(visit, refresher);
  const bar = h("div", { class: "row list-bar" }, summary, actions, viewSwitch(address, list), refresher);
  followUploads(scan, list);
  return h("div", { class: "table" }, bar, nothing, list, foot);
}

/**
 * Changes the URL without showing the page anew. The state tells visits.js that the visitor has been here.
 * @param {import("./visits.js").Address} address
 */
export function showInUrl(address) {
  history.replaceState("list", "", href("objects", address));
}

/**
 * @param {import("./visits.js").Address} address
 * @param {Entry} entry
 * @param {Ticks} selection
 */
function selectableRow(address, entry, selection) {
  const box = h("input", { type: "checkbox", value: idOf(entry), checked: selection.has(idOf(entry)) });
  const row = entryRow(address, entry, box);
  // Shift would also select the text between two clicks.
  row.onmousedown = (event) => void (event.shiftKey && event.preventDefault());
  row.onclick = (event) => {
    const target = /** @type {Element} */ (event.target);
    if (target.closest(event.shiftKey ? "button" : "a, button")) return;
    if (target !== box) event.preventDefault();
    if (event.shiftKey) selection.extend({ to: entry });
    else selection.toggle(entry);
    box.focus({ preventScroll: true });
  };
  row.onkeydown = (event) => {
    if (event.key !== " " || !(event.target instanceof HTMLAnchorElement)) return;
    event.preventDefault();
    if (event.shiftKey) selection.extend({ to: entry });
    else selection.toggle(entry);
  };
  return row;
}

/**
 * @param {import("./visits.js").Address} address
 * @param {LongList} list
 */
function viewSwitch(address, list) {
  const show = () => {
    list.classList.toggle("grid", address.view === "grid");
    made.ariaPressed = String(address.view === "grid");
  };
  const toggle = () => {
    address.view = address.view === "grid" ? "" : "grid";
    showInUrl(address);
    show();
    list.redraw();
  };
  const made = button("Grid", toggle, { kind: "quiet", icon: "grid" });
  show();
  return made;
}

/**
 * Reads the folder again after uploads into it, but lets a pass end first.
 * @param {import("./scan.js").Scan} scan
 * @param {LongList} list
 */
function followUploads(scan, list) {
  let timer = 0;
  const refresh = () => {
    timer = list.isConnected && scan.state === "reading" ? setTimeout(refresh, REFRESH_MILLISECONDS) : 0;
    if (list.isConnected && !timer) scan.refresh();
  };
  const note = (/** @type {Event} */ event) => {
    const { bucket, key } = /** @type {CustomEvent<{bucket: string, key: string}>} */ (event).detail;
    const isInside = bucket === scan.scope.bucket && key.startsWith(scan.scope.prefix);
    if (isInside) timer ||= setTimeout(refresh, REFRESH_MILLISECONDS);
  };
  uploads.addEventListener("stored", note, { signal: list.signal });
}

/**
 * @param {Visit} visit
 * @param {HTMLElement} successor gets the focus when the foot's button leaves
 */
function listFoot({ address, scan }, successor) {
  const failure = h("div");
  const words = h("p");
  const progress = h("progress", { max: KEYS_MAX, "aria-label": "Keys read" });
  const act = () => {
    if (scan.error && !isTransient(scan.error)) scan.resume();
    else if (scan.state === "reading") scan.stop();
    else scan.readMore();
  };
  const control = button("Stop", act, { kind: "quiet" });
  const further = h("span");
  const made = h("div", { class: "list-foot" }, failure, progress, h("div", { class: "row" }, words, control, further));
  /** @type {unknown} */
  let shownError = null;
  const update = () => {
    const { state, error, read } = scan;
    const hadFocus = made.contains(document.activeElement);
    const isRetrying = isTransient(error);
    const advice = isRetrying ? "The list may be incomplete or outdated. The console keeps trying." : undefined;
    if (error !== shownError) fill(failure, error !== null && problem(error, advice));
    shownError = error;
    made.hidden = state === "complete" || (read === 0 && !error);
    progress.hidden = state !== "reading" || scan.isBrowsing || error !== null;
    progress.value = read % KEYS_MAX;
    fill(words, read > 0 && coverage(scan));
    fill(control, error && !isRetrying ? "Try again" : state === "reading" ? "Stop" : "Continue");
    control.hidden = state === "full" || (read === 0 && isRetrying);
    if (!further.contains(document.activeElement)) fill(further, furtherLink(address, scan));
    if (hadFocus && (made.hidden || control.hidden)) successor.focus({ preventScroll: true });
  };
  return Object.assign(made, { update });
}

/**
 * Says which part of the folder an unfinished list covers.
 * @param {import("./scan.js").Scan} scan
 */
function coverage({ state, read, search, isBrowsing, entries }) {
  const first = `the first ${count(read)} ${search ? "keys" : "items"} by name`;
  const limit = count(KEYS_MAX);
  if (state === "reading" && search) return `Searched ${count(read, "key")}. A search pauses after each ${limit}.`;
  if (state === "reading" && !isBrowsing)
    return `Read ${count(read)} of at most ${limit} items. The order is not final yet.`;
  if (search) {
    const found = entries.length > 0 ? `The search covers only ${first}.` : `No match among ${first}.`;
    return `${found} ${state === "full" ? `A list holds ${limit} items.` : "The folder has more."}`;
  }
  const order = isBrowsing ? `These are ${first}, so more folders may follow.` : `The order covers only ${first}.`;
  return state === "full" ? `The folder has more than the ${limit} items that a list holds. ${order}` : order;
}

/**
 * Leads to the keys that the list has not reached.
 * @param {import("./visits.js").Address} address
 * @param {import("./scan.js").Scan} scan
 */
function furtherLink(address, { state, last, search }) {
  const link = (/** @type {string} */ text, /** @type {import("../../lib/route.js").Query} */ query) =>
    h("a", { class: "button quiet", href: href("objects", { ...address, ...query }) }, text);
  if (state === "full") return link("Show the next part", { from: last?.key, after: last?.versionId });
  const start = { prefix: folderOf(address.prefix) + search, search: "", from: "", after: "" };
  return state === "paused" && search && link("List names that begin like this", start);
}
