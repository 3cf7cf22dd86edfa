// The page of a folder. visits.js describes its URL.

import { isError } from "../../api/http.js";
import { ifAllowed, may } from "../../api/rights.js";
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
import { folderList, showInUrl } from "./folder-list.js";
import { checkKey, folderOf, parentOf, trailTo, typedFolder } from "./keys.js";
import { orderOf } from "./scan.js";
import { showToWriters } from "./selection-actions.js";
import { visitOf } from "./visits.js";

/** @typedef {{bucket: string, prefix: string}} Folder */
/** @typedef {import("./visits.js").Address} Address */
/** @typedef {import("../../ui/form.js").Values} Values */

const PARAMETERS = ["bucket", "prefix", "search", "versions", "from", "after", "sort", "view"];
const FROM_THE_START = { from: "", after: "" };

/** @param {URLSearchParams} query */
export function objectsPage(query) {
  const asked = /** @type {Address} */ (Object.fromEntries(PARAMETERS.map((name) => [name, query.get(name) ?? ""])));
  if (!asked.bucket) return incompleteAddress("a bucket");
  const visit = visitOf(asked);
  const { address } = visit;
  showInUrl(address);
  const { bucket, prefix, search, versions, from } = address;
  const folder = { bucket, prefix: folderOf(prefix) };
  const trail = trailTo({ ...folder, versions });
  trail[trail.length - 1].current = true;
  const beginning = prefix.slice(folder.prefix.length);
  const start = h("a", { href: href("objects", { bucket, prefix, search, versions }) }, "List from the start");
  const whole = h("a", { href: href("objects", { ...folder, search, versions }) }, "List the whole folder");
  // Beside a search's results, "Delete folder" would seem to mean only them.
  const tools = !beginning && !search && !from && h("div", { class: "row folder-actions" }, folderActions(address));
  return [
    bucketHead(bucket, "objects", uploadButtons(folder)),
    dropArea(
      folder,
      h("div", { class: "spread folder-head" }, places("trail", "Folders", trail), tools),
      finder(address),
      beginning && notice("info", `The list has only names that begin with “${beginning}”. `, whole),
      from && notice("info", `The list begins at ${from}. `, start),
      contents(visit),
    ),
  ];
}

/** @param {string} needed */
export function incompleteAddress(needed) {
  const action = h("a", { class: "button", href: href("buckets") }, "Show the buckets");
  const text = `The address must name ${needed}.`;
  return [pageHead({ title: "Objects" }), empty({ icon: "search", title: "Incomplete address", text, action })];
}

/** @param {import("./visits.js").Visit} visit */
function contents(visit) {
  const { address, scan } = visit;
  return view({
    load: (signal) => scan.begin(orderOf(address.sort), signal),
    render: () => folderList(visit, nothingAt(address)),
    denied: (error) =>
      view({
        load: async (signal) => (await import("../buckets/way-in.js")).wayIn(address, signal),
        render: (way) => way ?? problem(error, adviceAt(address)),
      }),
  });
}

/** @param {Address} address */
function adviceAt({ search, versions }) {
  if (versions) return "Listing versions needs a right of its own. Switch them off, or ask an administrator.";
  if (search) return "A search lists this folder with all its subfolders. Search in one that you may list whole.";
  return "If you may read only a certain folder, open it with “Go to key”. Otherwise ask an administrator.";
}

/** @param {Address} address */
function nothingAt({ bucket, prefix, search, from }) {
  const notFound = (/** @type {string} */ text) => empty({ icon: "search", title: "Nothing found", text });
  const isWhole = !from && prefix === folderOf(prefix);
  const where = isWhole ? "this folder or its subfolders" : "this part of the folder";
  if (search) return notFound(`No name in ${where} contains “${search}”.`);
  if (from) return notFound("The folder ends before this key.");
  if (!isWhole) return notFound(`No key begins with “${prefix}”. Upper and lower case differ.`);
  const hint = h("span", {}, "Drop files or folders here to upload them.");
  const text = ifAllowed({ action: "s3:PutObject", bucket, prefix }, hint);
  return empty({ icon: "upload", title: `This ${prefix ? "folder" : "bucket"} is empty`, text });
}

/** @param {Address} address */
function finder(address) {
  const { bucket, prefix, versions } = address;
  const plain = { autocomplete: "off", autocapitalize: "off", spellcheck: "false" };
  const words = { placeholder: "Search with subfolders", "aria-label": "Search by name" };
  const field = h("input", { ...plain, ...words, type: "search", name: "search", value: editable(address.search) });
  const search = (/** @type {Event} */ event) => {
    event.preventDefault();
    goAndFocus({ ...address, ...FROM_THE_START, prefix: folderOf(prefix), search: edited(field.value) }, "search");
  };
  field.oninput = (event) => void (address.search && !field.value && search(event));
  const onchange = () => goAndFocus({ ...address, after: "", versions: versions ? "" : "1" }, "versions");
  const versionBox = check("Show versions and deleted objects", { name: "versions", checked: !!versions, onchange });
  const sender = h("button", { class: "button", "aria-label": "Search" }, icon("search"));
  const form = h("form", { role: "search", onsubmit: search }, field, sender);
  // Nearly everybody may search, so the field shows before the answer.
  const jumper = button("Go to key", () => goToKey(address));
  const mayRead = may({ action: "s3:GetObject", bucket, prefix: "" });
  may({ action: "s3:ListBucket", bucket, prefix }).then(async (mayList) => {
    if (!mayList) form.remove();
    if (!mayList && !(await mayRead)) jumper.remove();
  });
  // On a phone, the rarer controls wait behind this button.
  const more = button("More", () => {
    more.ariaExpanded = String(more.ariaExpanded !== "true");
  });
  more.classList.add("more");
  more.ariaExpanded = String(!!versions);
  return h(
    "div",
    { class: "row finder" },
    form,
    more,
    jumper,
    versions ? versionBox : ifAllowed({ action: "s3:ListBucketVersions", bucket, prefix }, versionBox),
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
function goToKey({ bucket, prefix, versions, ...looks }) {
  const action = (/** @type {Values} */ values) => {
    const key = edited(values.key);
    const place = { bucket, prefix: parentOf(key), versions, from: key, sort: "name", view: looks.view };
    if (values.way === "place") go("objects", place);
    else if (values.way === "prefix" || key.endsWith("/")) go("objects", { bucket, prefix: key, versions });
    else go("object", { bucket, key });
  };
  const hint = "The whole path in the bucket. A folder ends with a slash.";
  const way = { type: "radio", name: "way" };
  return formDialog(
    { title: "Go to key", submit: "Go", action },
    input("Key", { name: "key", value: editable(folderOf(prefix)), required: true, hint }),
    h(
      "fieldset",
      { "aria-label": "What to show" },
      check("Open it", { ...way, value: "open", checked: true }),
      check("Show its place in the list", {
        ...way,
        value: "place",
        hint: "The list begins at this key, or the next.",
      }),
      check("List names that begin like this", {
        ...way,
        value: "prefix",
        hint: "This is fast in a folder of any size.",
      }),
    ),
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
  const folder = { bucket, prefix };
  const [get, put, erase] = ["Get", "Put", "Delete"].map((verb) => ({ action: `s3:${verb}Object`, ...folder }));
  const download = async () => (await import("./download.js")).downloadFolder(folder);
  const transfer = async (/** @type {"Rename" | "Copy"} */ verb) =>
    (await import("./transfer-dialogs.js")).transferFolder(verb, folder);
  const remove = async () => {
    const deleted = await (await import("./delete.js")).deleteEntries(bucket, [{ kind: "folder", key: prefix }]);
    if (deleted) go("objects", { bucket, prefix: deleted === "all" ? parentOf(prefix) : prefix, versions });
  };
  const publish = async () => {
    const isChanged = await (await import("../buckets/public-switch.js")).publicDialog(bucket, prefix);
    // The head's mark "Public" may have changed.
    if (isChanged) dispatchEvent(new HashChangeEvent("hashchange"));
  };
  const policy = ["Get", "Put"].map((verb) => ({ action: `s3:${verb}BucketPolicy`, bucket }));
  const putAnywhere = { ...put, prefix: "" };
  const kind = "quiet";
  const creator = button("New folder", () => newFolder(folder), { kind, icon: "plus" });
  const renamer = button("Rename folder", () => transfer("Rename"), { kind, icon: "edit" });
  const copier = button("Copy folder", () => transfer("Copy"), { kind, icon: "copy" });
  if (prefix) showToWriters(bucket, copier);
  return [
    ifAllowed(put, creator),
    ifAllowed(get, button("Download ZIP", download, { kind, icon: "download" })),
    prefix && [ifAllowed([get, erase, putAnywhere], renamer), ifAllowed(get, copier)],
    prefix && ifAllowed(policy, button("Public access", publish, { kind, icon: "globe" })),
    ifAllowed(
      erase,
      button(prefix ? "Delete folder" : "Empty bucket", remove, { kind: "quiet danger", icon: "trash" }),
    ),
  ];
}
