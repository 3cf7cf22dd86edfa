// Chooses a bucket and a folder. The two fields hold the choice: the list below follows what is typed, and a click in
// the list fills them in. So a visitor who may not list a place can still type it.

import { isError, isTransient } from "../../api/http.js";
import { visibleBuckets } from "../../api/rights.js";
import { s3Xml } from "../../api/services.js";
import { h } from "../../lib/dom.js";
import { count } from "../../lib/format.js";
import { all, text } from "../../lib/xml.js";
import { button } from "../../ui/button.js";
import { formDialog } from "../../ui/dialog.js";
import { editable, edited, input } from "../../ui/form.js";
import { messageOf } from "../../ui/notice.js";
import { view } from "../../ui/view.js";
import { checkKey, folderOf, nameOf, parentOf, typedFolder } from "./keys.js";

/** @typedef {{bucket: string, prefix: string}} Folder the bucket "" stands for the list of buckets */
/** @typedef {{places: Folder[], remark: string}} Found */

/** S3 lists folders among the objects, so a folder with a million objects is not read to its end. */
const PAGES_MAX = 5;
const PAGE_ENTRIES = 1000;
const SHOWN_MAX = 500;
const TYPING_MILLISECONDS = 300;

/**
 * Makes the field "Bucket" and the list, around a field for the path.
 * @param {string} bucket
 * @param {HTMLElement} pathField
 * @param {(typed: string) => string} folderIn returns the folder in a typed path. A click keeps the rest of the path.
 */
export function folderPicker(bucket, pathField, folderIn) {
  const bucketField = input("Bucket", { name: "bucket", value: bucket, required: true });
  const [bucketBox, pathBox] = [bucketField, pathField].map(
    (field) => /** @type {HTMLInputElement} */ (field.querySelector("input")),
  );
  const chosen = () => ({ bucket: bucketBox.value.trim(), prefix: folderIn(pathBox.value) });
  const choose = (/** @type {Folder} */ folder) => {
    const name = edited(pathBox.value).slice(chosen().prefix.length);
    bucketBox.value = folder.bucket;
    pathBox.value = editable(folder.prefix + name);
    return shown.reload();
  };
  /** @type {import("../../ui/view.js").View} */
  const shown = view({
    load: async (signal) => {
      const folder = chosen();
      return { folder, found: await read(folder, signal) };
    },
    render: ({ folder, found }) => [bar(folder, choose), list(folder, found, choose)],
  });
  let typing = 0;
  const oninput = () => {
    clearTimeout(typing);
    typing = setTimeout(() => shown.reload(), TYPING_MILLISECONDS);
  };
  return [
    h("div", { class: "fields", oninput }, bucketField, pathField),
    h("div", { class: "picker", role: "group", "aria-label": "Folder picker" }, shown),
  ];
}

/**
 * @param {Folder} folder
 * @param {AbortSignal} signal
 * @returns {Promise<Found>}
 */
async function read(folder, signal) {
  try {
    return await (folder.bucket ? readFolders(folder, signal) : readBuckets(signal));
  } catch (error) {
    if (isTransient(error) || signal.aborted) throw error;
    return {
      places: [],
      remark: isError(error, 403) ? "You may not list this place. Type it above." : messageOf(error),
    };
  }
}

/**
 * A visitor who may use only some folders of a bucket gets these folders.
 * @param {AbortSignal} signal
 */
async function readBuckets(signal) {
  const found = (await visibleBuckets(signal)).flatMap(({ name, prefixes }) =>
    (prefixes.length > 0 ? prefixes : [""]).map((prefix) => ({ bucket: name, prefix: folderOf(prefix) })),
  );
  const remark = found.length > SHOWN_MAX ? `These are the first ${SHOWN_MAX} buckets. Type any other above.` : "";
  return { places: found.slice(0, SHOWN_MAX), remark: found.length > 0 ? remark : "Type the bucket's name above." };
}

/**
 * @param {Folder} folder
 * @param {AbortSignal} signal
 */
async function readFolders(folder, signal) {
  /** @type {Folder[]} */
  const places = [];
  const query = { ...folder, "list-type": 2, delimiter: "/", "encoding-type": "url", "max-keys": PAGE_ENTRIES };
  /** @type {string | null} */
  let token = null;
  for (let pages = 0; pages < PAGES_MAX && token !== "" && places.length <= SHOWN_MAX; pages++) {
    const page = await s3Xml("GET", { ...query, "continuation-token": token }, { signal });
    for (const one of all(page, "CommonPrefixes/Prefix")) {
      places.push({ bucket: folder.bucket, prefix: decodeURIComponent(one.textContent ?? "") });
    }
    token = text(page, "NextContinuationToken");
  }
  if (!token && places.length <= SHOWN_MAX) return { places, remark: places.length > 0 ? "" : "No folders in here." };
  const limit = `the first ${count(SHOWN_MAX)} folders among the first ${count(PAGES_MAX * PAGE_ENTRIES)} entries`;
  return { places: places.slice(0, SHOWN_MAX), remark: `This list has only ${limit}. Type any other above.` };
}

/**
 * @param {Folder} folder
 * @param {(folder: Folder) => unknown} choose
 */
function bar({ bucket, prefix }, choose) {
  const above = prefix ? { bucket, prefix: parentOf(prefix) } : { bucket: "", prefix };
  const up = { kind: /** @type {const} */ ("quiet"), label: prefix ? "Up one folder" : "All buckets" };
  return h(
    "div",
    { class: "picker-bar" },
    bucket && button("", () => choose(above), { ...up, icon: "left" }),
    h("strong", { class: "name", role: "status" }, bucket ? `${bucket}/${prefix}` : "Buckets"),
    bucket && button("New folder", () => askForName({ bucket, prefix }, choose), { kind: "quiet", icon: "plus" }),
  );
}

/**
 * @param {Folder} folder
 * @param {Found} found
 * @param {(folder: Folder) => unknown} choose
 */
function list(folder, { places, remark }, choose) {
  const rows = places.map((place) => {
    const { bucket, prefix } = place;
    const name = folder.bucket ? nameOf(prefix) : bucket + (prefix && `/${prefix}`);
    return button(name, () => choose(place), { kind: "quiet", icon: prefix ? "folder" : "bucket" });
  });
  return h("div", { class: "picker-list" }, rows, remark && h("p", { class: "hint" }, remark));
}

/**
 * @param {Folder} parent
 * @param {(folder: Folder) => unknown} choose
 */
function askForName({ bucket, prefix }, choose) {
  const action = (/** @type {import("../../ui/form.js").Values} */ { name }) => {
    checkKey(prefix + typedFolder(name));
    choose({ bucket, prefix: prefix + typedFolder(name) });
  };
  const hint = "The folder appears with its first object.";
  return formDialog(
    { title: "New folder", submit: "Choose", action },
    input("Name", { name: "name", required: true, hint }),
  );
}
