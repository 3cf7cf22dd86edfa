// The rows of a folder, and the selection among them.

import { fill, h } from "../../lib/dom.js";
import { count, exactTime, size, time } from "../../lib/format.js";
import { href } from "../../lib/route.js";
import { button } from "../../ui/button.js";
import { icon } from "../../ui/icon.js";
import { deleteEntries } from "./delete.js";
import { download } from "./download.js";
import { folderOf } from "./keys.js";
import { idOf } from "./listing.js";
import { LongList } from "./long-list.js";
import { share } from "./share.js";
import { versionBadge } from "./versions.js";

/** @typedef {import("./listing.js").Entry} Entry */

/**
 * @param {import("./listing.js").Listing} listing
 * @param {HTMLElement} nothing shown while the folder is empty
 */
export function folderList(listing, nothing) {
  /** @type {Map<string, Entry>} */
  const selected = new Map();
  const select = (/** @type {Entry[]} */ entries, /** @type {boolean} */ isOn) => {
    for (const entry of entries) isOn ? selected.set(idOf(entry), entry) : selected.delete(idOf(entry));
    showState();
  };
  const clear = () => select([...selected.values()], false);
  const remove = async () => {
    if (!(await deleteEntries(listing.scope.bucket, [...selected.values()]))) return;
    refresher.focus({ preventScroll: true });
    clear();
    list.refresh();
  };
  const showState = () => {
    const { length, isComplete, entries } = list.listing;
    const listed = `${count(length, "item")}${isComplete ? "" : " so far"}`;
    const words = selected.size ? `${count(selected.size)} selected` : listed;
    if (words !== summary.textContent) fill(summary, words);
    for (const box of list.querySelectorAll("input")) box.checked = selected.has(box.value);
    allBox.checked = length > 0 && entries.every((entry) => selected.has(idOf(entry)));
    allBox.indeterminate = selected.size > 0 && !allBox.checked;
    [remover.hidden, nothing.hidden] = [selected.size === 0, length > 0];
  };
  const cells = (/** @type {Entry} */ entry) => {
    const box = h("input", { type: "checkbox", value: idOf(entry), checked: selected.has(idOf(entry)) });
    box.onchange = () => select([entry], box.checked);
    return cellsOf(listing.scope, entry, box);
  };

  const allBox = h("input", { type: "checkbox" });
  allBox.onchange = () => (allBox.checked ? select(list.listing.entries, true) : clear());
  const list = new LongList(listing, { titles: titles(allBox), cells, onRead: showState });
  list.onkeydown = (event) => void (event.key === "Delete" && selected.size > 0 && remover.click());
  const summary = h("span", { role: "status", class: "muted" });
  const remover = button("Delete selected", remove, { kind: "danger", icon: "trash" });
  const refresher = button("", () => list.refresh(), { kind: "quiet", icon: "refresh", label: "Refresh" });
  return h("div", { class: "table" }, h("div", { class: "row list-bar" }, summary, remover, refresher), nothing, list);
}

/** @param {HTMLElement} box */
function titles(box) {
  const choice = h("label", {}, box, unseen("Select all loaded items"));
  return inColumns("columnheader", { choice, name: "Name", size: "Size", time: "Modified", tools: unseen("Actions") });
}

/**
 * @param {import("./listing.js").Scope} scope
 * @param {Entry} entry
 * @param {HTMLElement} box
 */
function cellsOf({ bucket, prefix, withVersions }, entry, box) {
  const { kind, key, versionId } = entry;
  const name = key.slice(folderOf(prefix).length) || "(this folder)";
  const place = { bucket, key, versionId };
  const target =
    kind === "folder"
      ? href("objects", { bucket, prefix: key, versions: withVersions ? "1" : "" })
      : href("object", { bucket, key, version: entry.isOld ? versionId : "" });
  return inColumns("cell", {
    choice: h("label", {}, box, unseen(`Select ${name}${versionId ? `, version ${versionId}` : ""}`)),
    name: [
      icon(kind === "folder" ? "folder" : "file"),
      h("a", { href: target, title: name }, name.trim() ? name : `“${name}”`),
      versionId && versionBadge(entry),
    ],
    size: kind === "object" && size(entry.size),
    time: kind !== "folder" && (withVersions ? exactTime : time)(entry.modified),
    tools: kind === "object" && [
      button("", () => download(place), { kind: "quiet", icon: "download", label: `Download ${name}` }),
      button("", () => share(place, entry.etag), { kind: "quiet", icon: "link", label: `Share ${name}` }),
    ],
  });
}

/**
 * @param {string} role
 * @param {Record<string, import("../../lib/dom.js").Child>} columns
 */
function inColumns(role, columns) {
  return Object.entries(columns).map(([name, content]) => h("div", { role, class: `entry-${name}` }, content));
}

/** @param {string} text */
function unseen(text) {
  return h("span", { class: "visually-hidden" }, text);
}
