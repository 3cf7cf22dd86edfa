// The nodes by zone. Each disk is a small tile that opens its details, so that hundreds fit on the page.

import { session } from "../../api/session.js";
import { h } from "../../lib/dom.js";
import { count, duration, size } from "../../lib/format.js";
import { button } from "../../ui/button.js";
import { showDialog } from "../../ui/dialog.js";
import { icon } from "../../ui/icon.js";
import { badge, card, facts } from "../../ui/layout.js";
import { table } from "../../ui/table.js";
import { changeDisk } from "./disk-actions.js";
import { healFeed, isAway, statusFeed } from "./figures.js";

/** @typedef {import("./figures.js").DiskLine} DiskLine */
/** @typedef {import("./figures.js").DiskSummary} DiskSummary */
/** @typedef {import("./disk-actions.js").Verb} Verb */

/** A larger cluster folds its active disks away, so that the others stand out. */
const UNFOLDED_DISKS_MAX = 48;
/** @type {Record<string, Verb[]>} */
const VERBS_BY_STATE = {
  active: ["Drain"],
  draining: ["Admit", "Remove"],
  fenced: ["Admit", "Drain", "Replace", "Remove"],
  failed: ["Replace", "Remove"],
  missing: ["Replace", "Remove"],
  down: ["Remove"],
};

/**
 * @param {import("./figures.js").Figures} figures
 * @param {() => unknown} refresh
 */
export function nodesCard({ status, heal }, refresh) {
  const disks = Map.groupBy(status.disks, ({ node }) => node);
  // Zones hardly change, so an old summary is good enough.
  const zoneOf = new Map(healFeed.last?.nodes.map(({ node, zone }) => [node, zone]));
  const nodes = [...status.nodes].sort(
    (one, other) =>
      Number(disks.has(other.node)) - Number(disks.has(one.node)) ||
      one.name.localeCompare(other.name, "en", { numeric: true }),
  );
  const unnamed = healFeed.last ? "Without a zone" : "Zone unknown";
  const zones = Map.groupBy(nodes, ({ node }) => (zoneOf.get(node) ? `Zone ${zoneOf.get(node)}` : unnamed));
  const isFolded = status.disks.length > UNFOLDED_DISKS_MAX;
  const groups = [...zones].map(([zone, members]) => {
    const boxes = members.map((node) => nodeBox(node, disks.get(node.node) ?? [], { isFolded, refresh }));
    return [(zones.size > 1 || zone !== unnamed) && h("h3", {}, zone), h("div", { class: "nodes" }, boxes)];
  });
  const [up, working] = [nodes.filter((node) => node.up), status.disks.filter((disk) => !isAway(disk))];
  const text = `Up: ${up.length} of ${count(nodes.length, "node")}, ${working.length} of ${count(status.disks.length, "disk")}.`;
  const removed = heal?.disks.filter(({ state }) => state === "removed") ?? [];
  const actions =
    removed.length > 0 && button(count(removed.length, "removed disk"), () => showRemoved(removed, refresh));
  return card({ title: "Nodes and disks", text, actions }, groups);
}

/**
 * @param {import("./figures.js").NodeLine} line
 * @param {DiskLine[]} disks
 * @param {{isFolded: boolean, refresh: () => unknown}} options
 */
function nodeBox({ node, name, role, address, up }, disks, { isFolded, refresh }) {
  const held = healFeed.fresh?.nodes.find((one) => one.node === node)?.held_minutes;
  const about = [`Node ${node}`, role.replaceAll(" ", ", "), address, held && `held for ${duration(held * 60)}`];
  const folded = disks.filter((disk) => isFolded && stateOf(disk)[0] === "active");
  const shown = disks.filter((disk) => !folded.includes(disk));
  const [tiles, foldedTiles] = [shown, folded].map((list) => list.map((disk) => diskTile(disk, refresh)));
  const summary = h("summary", {}, count(folded.length, "active disk"));
  return h(
    "div",
    { class: shown.length > 2 ? "node many-disks" : "node" },
    h("div", { class: "spread" }, h("strong", {}, name), up ? badge("up", "good") : badge("down", "bad")),
    h("p", { class: "hint" }, about.filter(Boolean).join(" · ")),
    tiles.length > 0 && h("div", { class: "disks" }, tiles),
    // The view finds open details by their position, so an empty one stays.
    isFolded && h("details", { hidden: folded.length === 0 }, summary, h("div", { class: "disks" }, foldedTiles)),
  );
}

/**
 * @param {DiskLine} disk
 * @param {() => unknown} refresh
 */
function diskTile(disk, refresh) {
  const [state, tone] = stateOf(disk);
  const isKnown = !isAway(disk) && disk.capacity_bytes > 0;
  const percent = Math.round(100 * (1 - disk.free_bytes / disk.capacity_bytes));
  // An unchanged tile stays in the document, so its line may be old.
  const open = () => showDisk(statusFeed.last?.disks.find((one) => one.disk === disk.disk) ?? disk, refresh);
  return h(
    "div",
    { class: `disk ${tone ?? ""}` },
    h("button", { type: "button", "aria-haspopup": "dialog", onclick: open }, `Disk ${disk.disk}`),
    h("span", { class: "disk-state" }, tone && icon(tone), state),
    isKnown && h("progress", { max: 100, value: percent, "aria-hidden": "true" }),
    h("p", { class: "hint" }, isKnown ? `${percent} % of ${size(disk.capacity_bytes)}` : "Space unknown"),
  );
}

/**
 * @param {DiskLine} disk
 * @returns {[string, import("../../ui/notice.js").Tone?]}
 */
function stateOf(disk) {
  const summary = summaryOf(disk);
  if (isAway(disk)) return [disk.state, "bad"];
  if (summary?.state === "draining") {
    const isNeeded = summary.places || summary.successors || summary.holds_metadata || summary.awaits_restore;
    return [isNeeded ? "draining" : "drained", "info"];
  }
  if (disk.state !== "active") return [disk.state, disk.state === "draining" ? "info" : "warning"];
  if (disk.missing_bytes > 0) return ["full", "warning"];
  if (disk.is_slow) return ["slow", "warning"];
  if (summary?.places_not_whole) return ["filling", "info"];
  return [disk.unchecked_seconds ? "idle" : "active"];
}

/** @param {DiskLine} line */
function summaryOf({ disk }) {
  return healFeed.fresh?.disks.find((one) => one.disk === disk);
}

/**
 * @param {DiskLine} disk
 * @param {() => unknown} refresh
 */
function showDisk(disk, refresh) {
  const summary = summaryOf(disk);
  const measured = (/** @type {number} */ bytes) => size(isAway(disk) ? null : bytes);
  // The disks of a node that is being drained are active in the status.
  const verbs = VERBS_BY_STATE[disk.state === "active" && summary?.state === "draining" ? "draining" : disk.state];
  const buttons = verbs?.map((verb) => diskButton(verb, disk, refresh));
  showDialog(
    { title: `Disk ${disk.disk}` },
    facts([
      ["State", badge(...stateOf(disk))],
      !!summary?.missing_minutes && ["Missing for", duration(summary.missing_minutes * 60)],
      !!disk.unchecked_seconds && ["Idle, and not checked for", duration(disk.unchecked_seconds)],
      ["Node", summary?.node_name ?? disk.node],
      ["Directory", h("code", { class: "name" }, disk.directory)],
      !!summary?.label && ["Label", summary.label],
      ["Size of the device", size(disk.capacity_bytes || null)],
      ["Data and parity", measured(disk.used_bytes)],
      ["Free", measured(disk.free_bytes)],
    ]),
    h("div", { class: "row" }, buttons),
  );
}

/**
 * @param {DiskSummary[]} disks
 * @param {() => unknown} refresh
 */
function showRemoved(disks, refresh) {
  showDialog(
    { title: "Removed disks", wide: true },
    h("p", {}, "A removed disk that turns up again is used only after an administrator admits it."),
    table("Removed disks", disks, [
      { title: "Disk", kind: "short", cell: ({ disk }) => `Disk ${disk}` },
      { title: "Node", cell: (disk) => disk.node_name },
      { title: "Directory", cell: (disk) => disk.directory },
      { title: "Actions", kind: "actions", cell: (disk) => diskButton("Admit", disk, refresh) },
    ]),
  );
}

/**
 * Makes a button that only administrators get. After the action it closes the dialog around it.
 * @param {Verb} verb
 * @param {DiskLine | DiskSummary} disk
 * @param {() => unknown} refresh
 */
export function diskButton(verb, disk, refresh) {
  const made = button(`${verb} disk ${disk.disk}`, async () => {
    if (!(await changeDisk(verb, disk))) return;
    made.closest("dialog")?.close();
    await refresh();
  });
  return session().mark === "admin" && made;
}
