// The page of a folder. Its URL has S3's prefix: "photos/20" searches the folder "photos/" for names that begin "20".

import { isError } from "../../api/http.js";
import { s3 } from "../../api/services.js";
import { h } from "../../lib/dom.js";
import { go, href } from "../../lib/route.js";
import { button } from "../../ui/button.js";
import { formDialog } from "../../ui/dialog.js";
import { check, editable, edited, input } from "../../ui/form.js";
import { icon } from "../../ui/icon.js";
import { empty, pageHead, places } from "../../ui/layout.js";
import { notice, problem } from "../../ui/notice.js";
import { view } from "../../ui/view.js";
import { dropArea, uploadButtons } from "../../uploads/choose.js";
import { bucketHead } from "../bucket-head.js";
import { deleteEntries } from "./delete.js";
import { downloadFolder } from "./download.js";
import { folderList } from "./folder-list.js";
import { checkKey, folderOf, parentOf, trailTo, typedFolder } from "./keys.js";
import { Listing } from "./listing.js";
import { transferFolder } from "./transfer-dialogs.js";

/** @typedef {{bucket: string, prefix: string}} Folder */
/** @typedef {Folder & {versions: string, from: string}} Address */
/** @typedef {import("../../ui/form.js").Values} Values */

/** @param {URLSearchParams} query */
export function objectsPage(query) {
  const [bucket, prefix, versions, from] = ["bucket", "prefix", "versions", "from"].map(
    (name) => query.get(name) ?? "",
  );
  if (!bucket) return incompleteAddress("a bucket");
  const address = { bucket, prefix, versions, from };
  const folder = { bucket, prefix: folderOf(prefix) };
  const trail = trailTo({ ...folder, versions });
  trail[trail.length - 1].current = true;
  const start = h("a", { href: href("objects", { ...address, from: "" }) }, "List from the start");
  // Beside a search's results, "Delete folder" would seem to mean only them.
  const tools = prefix === folder.prefix && !from && h("div", { class: "row folder-actions" }, folderActions(address));
  return [
    bucketHead(bucket, "objects", uploadButtons(folder)),
    dropArea(
      folder,
      h("div", { class: "spread folder-head" }, places("trail", "Folders", trail), tools),
      finder(address),
      from && notice("info", `The list begins at ${from}. `, start),
      contents(address),
    ),
  ];
}

/** @param {string} needed */
export function incompleteAddress(needed) {
  const action = h("a", { class: "button", href: href("buckets") }, "Show the buckets");
  const text = `The address must name ${needed}.`;
  return [pageHead({ title: "Objects" }), empty({ icon: "search", title: "Incomplete address", text, action })];
}

/** @param {Address} address */
function contents(address) {
  const { versions, ...place } = address;
  const unread = new Listing({ ...place, delimiter: "/", withVersions: versions !== "" });
  const advice = versions
    ? "Listing versions needs a right of its own. Switch them off, or ask an administrator."
    : "If you may read only a certain folder, open it with “Go to key”. Otherwise ask an administrator.";
  return view({
    load: (signal) => unread.covering({ first: 0, end: 1 }, signal),
    render: (listing) => folderList(listing, nothingAt(address)),
    denied: (error) => problem(error, advice),
  });
}

/** @param {Address} address */
function nothingAt({ prefix, from }) {
  if (from) return empty({ icon: "search", title: "Nothing found", text: "The folder ends before this key." });
  if (prefix !== folderOf(prefix)) {
    const text = `No key begins with “${prefix}”. Upper and lower case differ.`;
    return empty({ icon: "search", title: "Nothing found", text });
  }
  const title = `This ${prefix ? "folder" : "bucket"} is empty`;
  return empty({ icon: "upload", title, text: "Drop files or folders here to upload them." });
}

/** @param {Address} address */
function finder(address) {
  const folder = folderOf(address.prefix);
  const [label, value] = ["Search by prefix", editable(address.prefix.slice(folder.length))];
  const plain = { autocomplete: "off", autocapitalize: "off", spellcheck: "false" };
  const field = h("input", {
    ...plain,
    type: "search",
    name: "search",
    value,
    placeholder: label,
    "aria-label": label,
  });
  const search = (/** @type {Event} */ event) => {
    event.preventDefault();
    goAndFocus({ ...address, prefix: folder + edited(field.value), from: "" }, "search");
  };
  const onchange = () => goAndFocus({ ...address, versions: address.versions ? "" : "1" }, "versions");
  const sender = h("button", { class: "button", "aria-label": "Search" }, icon("search"));
  return h(
    "div",
    { class: "row finder" },
    h("form", { role: "search", onsubmit: search }, field, sender),
    button("Go to key", () => goToKey(address)),
    check("Show versions and deleted objects", { name: "versions", checked: address.versions !== "", onchange }),
  );
}

/**
 * Opens another view of the folder, and gives the focus back to the control that has led there.
 * @param {Address} address
 * @param {string} name
 */
function goAndFocus(address, name) {
  const focus = () => {
    const control = /** @type {HTMLInputElement | null} */ (document.querySelector(`.finder [name=${name}]`));
    control?.focus();
    if (control?.type === "search") control.selectionStart = control.value.length;
  };
  addEventListener("hashchange", focus, { once: true });
  go("objects", address);
}

/** @param {Address} address */
function goToKey({ bucket, prefix, versions }) {
  const action = (/** @type {Values} */ values) => {
    const key = edited(values.key);
    if (values.list) go("objects", { bucket, prefix: parentOf(key), versions, from: key });
    else if (key.endsWith("/")) go("objects", { bucket, prefix: key, versions });
    else go("object", { bucket, key });
  };
  const hint = "The whole path in the bucket. A folder ends with a slash.";
  return formDialog(
    { title: "Go to key", submit: "Go", action },
    input("Key", { name: "key", value: editable(folderOf(prefix)), required: true, hint }),
    check("Show its place in the list", { name: "list", hint: "The list begins at this key, or at the next one." }),
  );
}

/** @param {Folder} parent */
function newFolder({ bucket, prefix }) {
  const action = async (/** @type {Values} */ { name }) => {
    const key = prefix + typedFolder(name);
    checkKey(key);
    // A bucket with a default retention demands a checksum, which a `document` gets.
    await s3("PUT", { bucket, key }, { document: "", headers: { "if-none-match": "*" } }).catch((error) => {
      throw isError(error, 412) ? new Error("This folder already exists.") : error;
    });
    go("objects", { bucket, prefix: key });
  };
  return formDialog({ title: "New folder", submit: "Create", action }, input("Name", { name: "name", required: true }));
}

/** @param {Address} address */
function folderActions({ bucket, prefix, versions }) {
  const [folder, kind] = [{ bucket, prefix }, /** @type {const} */ ("quiet")];
  const remove = async () => {
    const deleted = await deleteEntries(bucket, [{ kind: "folder", key: prefix }]);
    if (deleted) go("objects", { bucket, prefix: deleted === "all" ? parentOf(prefix) : prefix, versions });
  };
  return [
    button("New folder", () => newFolder(folder), { kind, icon: "plus" }),
    button("Download ZIP", () => downloadFolder(folder), { kind, icon: "download" }),
    prefix && button("Rename folder", () => transferFolder("Rename", folder), { kind, icon: "edit" }),
    prefix && button("Copy folder", () => transferFolder("Copy", folder), { kind, icon: "copy" }),
    button(prefix ? "Delete folder" : "Empty bucket", remove, { kind: "quiet danger", icon: "trash" }),
  ];
}
