// The titles of the list, and the row or tile of one entry.

import { ifAllowed } from "../../api/rights.js";
import { h } from "../../lib/dom.js";
import { exactTime, size, time } from "../../lib/format.js";
import { href } from "../../lib/route.js";
import { button } from "../../ui/button.js";
import { icon } from "../../ui/icon.js";
import { folderOf } from "./keys.js";
import { kindOf } from "./kinds.js";
import { versionBadge } from "./versions.js";

/** @typedef {import("./listing.js").Entry} Entry */
/** @typedef {import("../../lib/dom.js").Child} Child */

/** @type {Record<import("./kinds.js").Kind, import("../../ui/icon.js").IconName>} */
const ICONS = {
  picture: "image",
  table: "table",
  pdf: "pdf",
  audio: "audio",
  video: "video",
  text: "text",
  other: "file",
};
const ARCHIVES = /\.(7z|bz2|gz|rar|tar|tgz|xz|zip|zst)$/i;
/** The end of a name, which stays in sight when the middle is cut. */
const TAIL = /[\w-]{0,4}(\.\w{1,8})?\/?$/;

/**
 * Makes the row of titles. The first click on Size or Modified brings the largest or newest to the top.
 * @param {HTMLElement} box selects all
 * @param {{order: string, onSort: (order: string) => void}} sorting
 */
export function titleRow(box, { order, onSort }) {
  const cell = (/** @type {string} */ name, /** @type {Child} */ content) =>
    h("div", { role: "columnheader", class: `entry-${name}` }, content);
  const sorters = Object.entries({ name: "Name", size: "Size", time: "Modified" }).map(([name, title]) => {
    const [first, second] = name === "name" ? [name, `-${name}`] : [`-${name}`, name];
    const onclick = () => {
      order = order === first ? second : first;
      showOrder();
      onSort(order);
    };
    return { name, header: cell(name, h("button", { type: "button", class: "sorter", onclick }, title, icon("up"))) };
  });
  const showOrder = () => {
    for (const { name, header } of sorters) {
      header.ariaSort = { [name]: "ascending", [`-${name}`]: "descending" }[order] ?? null;
    }
  };
  showOrder();
  return h(
    "div",
    { role: "row", class: "entry titles", "aria-rowindex": 1 },
    cell("choice", h("label", {}, box, unseen("Select all loaded items"))),
    sorters.map(({ header }) => header),
    cell("tools", unseen("Actions")),
  );
}

/**
 * @param {import("./visits.js").Address} address
 * @param {Entry} entry
 * @param {HTMLElement} box
 */
export function entryRow({ bucket, prefix, versions, view }, entry, box) {
  const { kind, key, versionId } = entry;
  const name = key.slice(folderOf(prefix).length) || "(this folder)";
  const target =
    kind === "folder"
      ? href("objects", { bucket, prefix: key, versions })
      : href("object", { bucket, key, version: entry.isOld ? versionId : "" });
  const picture = h("span", { class: `entry-picture ${kind}` }, icon(iconOf(entry)));
  if (view === "grid" && kind === "object") {
    // While the script cannot be loaded, the icon stays.
    import("./thumbnails.js").then(({ showThumbnail }) => showThumbnail(picture, { bucket, entry })).catch(() => {});
  }
  const cells = {
    choice: h("label", {}, box, unseen(`Select ${name}${versionId ? `, version ${versionId}` : ""}`)),
    name: [picture, nameLink(name.trim() ? name : `“${name}”`, target), versionId && versionBadge(entry)],
    size: kind === "object" && size(entry.size),
    time: kind !== "folder" && (versions ? exactTime : time)(entry.modified),
    tools: kind === "object" && view !== "grid" && tools({ bucket, name }, entry),
  };
  return h(
    "div",
    { role: "row", class: "entry", "data-drop-prefix": kind === "folder" && key },
    Object.entries(cells).map(([column, content]) => h("div", { role: "cell", class: `entry-${column}` }, content)),
  );
}

/**
 * Makes a link that loses its folders first when it is too long, then its middle, and never its extension.
 * @param {string} name
 * @param {string} target
 */
function nameLink(name, target) {
  const path = folderOf(name.slice(0, -1));
  const own = name.slice(path.length);
  const cut = own.length > 12 ? own.search(TAIL) : own.length;
  return h(
    "a",
    { href: target, title: name, "aria-label": name },
    path && h("span", { class: "path" }, path),
    h("span", { class: "own" }, h("span", {}, own.slice(0, cut)), own.slice(cut)),
  );
}

/**
 * @param {{bucket: string, name: string}} shown
 * @param {Entry} entry
 */
function tools({ bucket, name }, { key, versionId, etag }) {
  const place = { bucket, key, versionId };
  const download = async () => (await import("./download.js")).download(place);
  const share = async () => (await import("./share.js")).share(place, etag);
  const buttons = [
    button("", download, { kind: "quiet", icon: "download", label: `Download ${name}` }),
    button("", share, { kind: "quiet", icon: "link", label: `Share ${name}` }),
  ];
  const action = versionId ? "s3:GetObjectVersion" : "s3:GetObject";
  return ifAllowed({ action, bucket, prefix: folderOf(key) }, h("span", {}, buttons));
}

/** @param {Entry} entry */
function iconOf({ kind, key }) {
  if (kind === "folder") return "folder";
  const name = ICONS[kindOf(key)];
  return name === "file" && ARCHIVES.test(key) ? "archive" : name;
}

/** @param {string} text */
function unseen(text) {
  return h("span", { class: "visually-hidden" }, text);
}
