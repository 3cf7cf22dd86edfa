// The two ways into the upload queue: choosing files or a folder, and dropping them.

import { ifAllowed, may } from "../api/rights.js";
import { fill, h } from "../lib/dom.js";
import { count } from "../lib/format.js";
import { sleep } from "../lib/tasks.js";
import { button } from "../ui/button.js";
import { showDialog } from "../ui/dialog.js";
import { icon } from "../ui/icon.js";
import { table } from "../ui/table.js";
import { add, addBatch, FILES_MAX, unfinished } from "./queue.js";

/** @typedef {{bucket: string, prefix: string}} Folder */
/** @typedef {File | FileSystemEntry} Source */

/** The browser asks the disk for the size of each file. The page gets a turn after this time. */
const BUSY_MILLISECONDS_MAX = 40;

/** @param {Folder} folder */
export function uploadButtons(folder) {
  const onchange = (/** @type {{target: HTMLInputElement}} */ { target }) => {
    enqueue(folder, [...(target.files ?? [])]);
    // Otherwise choosing the same file again would be no change.
    target.value = "";
  };
  const files = h("input", { type: "file", hidden: true, multiple: true, onchange });
  const tree = h("input", { type: "file", hidden: true, webkitdirectory: true, onchange });
  const buttons = h(
    "div",
    { class: "row" },
    button("Upload files", () => files.click(), { kind: "primary", icon: "upload" }),
    button("Upload folder", () => tree.click(), { icon: "folder" }),
    files,
    tree,
  );
  return ifAllowed({ action: "s3:PutObject", ...folder }, buttons);
}

/**
 * @param {Folder} folder
 * @param {import("../lib/dom.js").Child[]} content
 */
export function dropArea(folder, ...content) {
  const words = h("strong");
  const hint = h("div", { class: "drop-hint", hidden: true }, words);
  const area = h("div", { class: "stack drop-area" }, content, hint);
  let mayUpload = true;
  may({ action: "s3:PutObject", ...folder }).then((answer) => {
    mayUpload = answer;
  });
  /** Marks the folder of the list on which the files would land, and returns the place of the upload. */
  const aim = (/** @type {EventTarget | null} */ under) => {
    const inner = under instanceof Element ? under.closest("[data-drop-prefix]") : null;
    for (const marked of area.querySelectorAll(".drop-target"))
      if (marked !== inner) marked.classList.remove("drop-target");
    inner?.classList.add("drop-target");
    return { bucket: folder.bucket, prefix: inner?.getAttribute("data-drop-prefix") ?? folder.prefix };
  };
  const hide = () => {
    hint.hidden = true;
    aim(null);
  };
  area.ondragenter = area.ondragover = (event) => {
    if (!(mayUpload && claim(event, "copy"))) return hide();
    const { bucket, prefix } = aim(event.target);
    fill(words, icon("upload"), ` Drop to upload to ${bucket}/${prefix}`);
    hint.hidden = false;
  };
  area.ondragleave = (event) => {
    if (!area.contains(/** @type {Node | null} */ (event.relatedTarget))) hide();
  };
  area.ondrop = (event) => {
    const place = aim(event.target);
    hide();
    if (mayUpload && claim(event, "copy")) enqueue(place, [...(event.dataTransfer?.items ?? [])].flatMap(sourceOf));
  };
  return area;
}

/**
 * Takes a drag of files from the browser, which would open them in the place of the console.
 * @param {DragEvent} event
 * @param {"copy" | "none"} effect
 */
function claim(event, effect) {
  if (event.defaultPrevented || !event.dataTransfer?.types.includes("Files")) return false;
  event.preventDefault();
  event.dataTransfer.dropEffect = effect;
  return true;
}

/**
 * @param {DataTransferItem} item
 * @returns {Source | []}
 */
function sourceOf(item) {
  const entry = item.webkitGetAsEntry();
  return entry?.isDirectory ? entry : (item.getAsFile() ?? []);
}

/**
 * @param {Folder} folder
 * @param {Source[]} sources
 */
async function enqueue({ bucket, prefix }, sources) {
  /** @type {{path: string, reason: string}[]} */
  const leftOut = [];
  await addBatch(async (batch) => {
    let rested = performance.now();
    for await (const { path, file } of walk(sources, "")) {
      if (batch.state === "cancelled") return;
      if (unfinished.size + leftOut.length >= FILES_MAX) {
        const reason = `The queue is full at ${count(FILES_MAX)} files. This file and all further ones are left out.`;
        leftOut.unshift({ path, reason });
        return;
      }
      if (!file) leftOut.push({ path, reason: "The browser cannot read it." });
      else if (!add(batch, { bucket, key: prefix + path }, file))
        leftOut.push({ path, reason: "Already in the queue." });
      // In a hidden tab, a timer takes a second or more.
      if (performance.now() - rested > BUSY_MILLISECONDS_MAX && !document.hidden) {
        await sleep(0);
        rested = performance.now();
      }
    }
  });
  if (leftOut.length === 0) return;
  const list = table("Files that were not added", leftOut, [
    { title: "Name", cell: ({ path }) => path },
    { title: "Reason", cell: ({ reason }) => reason },
  ]);
  showDialog({ title: "Some files were not added", wide: true }, list);
}

/**
 * Yields each file with its path. An unreadable source yields only its path.
 * @param {Source[]} sources
 * @param {string} parent
 * @returns {AsyncGenerator<{path: string, file?: File}>}
 */
async function* walk(sources, parent) {
  for (const source of sources) {
    const path = parent + source.name;
    try {
      if (source instanceof File) yield { path: source.webkitRelativePath || path, file: source };
      else if (source.isDirectory) yield* walkFolder(/** @type {FileSystemDirectoryEntry} */ (source), `${path}/`);
      else yield { path, file: await new Promise(/** @type {FileSystemFileEntry} */ (source).file.bind(source)) };
    } catch {
      yield { path };
    }
  }
}

/**
 * Yields the files below a folder. An empty folder becomes an empty object whose key ends with a slash.
 * @param {FileSystemDirectoryEntry} folder
 * @param {string} path
 */
async function* walkFolder(folder, path) {
  const reader = folder.createReader();
  /** @type {() => Promise<FileSystemEntry[]>} */
  const nextPage = () => new Promise((resolve, reject) => reader.readEntries(resolve, reject));
  let page = await nextPage();
  if (page.length === 0) yield { path, file: new File([], folder.name) };
  for (; page.length > 0; page = await nextPage()) yield* walk(page, path);
}

addEventListener("dragover", (event) => claim(event, "none"));
addEventListener("drop", (event) => claim(event, "none"));
