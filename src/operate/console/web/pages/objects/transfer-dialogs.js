// The dialogs that copy or rename an object, and that make an old version the current one.

import { may } from "../../api/rights.js";
import { fill, h } from "../../lib/dom.js";
import { go } from "../../lib/route.js";
import { confirmDialog, formDialog } from "../../ui/dialog.js";
import { editable, edited, input } from "../../ui/form.js";
import { notice, toast } from "../../ui/notice.js";
import { checkKey, folderOf, nameOf } from "./keys.js";
import { copyObject, isSameBucket, KeyTaken, keepsVersions, moveObject } from "./transfer.js";

/** @typedef {import("../../ui/form.js").Values} Values */

const KEPT =
  "Metadata, tags, class and a private ACL are kept. So is the encryption with its key, unless the bucket's default " +
  "is stronger, or is as strong in another bucket. The policy of the new place applies.";
const MOVED = `${KEPT} Old versions keep the old key. Grants to others can be lost.`;
export const WAYS = {
  Copy: { run: copyObject, doing: "Copying", done: "Copied", hint: `${KEPT} Grants and locks are not copied.` },
  Move: { run: moveObject, doing: "Moving", done: "Moved", hint: MOVED },
  Rename: { run: moveObject, doing: "Renaming", done: "Renamed", hint: MOVED },
};
export const ORIGINALS_STAY = "The old key keeps its content as an old version, behind a delete marker.";

/**
 * @param {"Copy" | "Rename"} verb
 * @param {import("./stored.js").Place} from
 * @param {string} [etag] of the object that the visitor has seen
 */
export async function transferObject(verb, from, etag) {
  const { run, done, hint } = WAYS[verb];
  const { bar, onProgress } = progressBar();
  const action = async (/** @type {Values} */ values) => {
    const to = { bucket: values.bucket?.trim() ?? from.bucket, key: edited(values.key) };
    if (to.key.endsWith("/")) to.key += nameOf(from.key);
    checkKey(to.key);
    if (isSameBucket(to.bucket, from.bucket) && to.key === from.key) {
      throw new Error("The new key is the same as the old one.");
    }
    const { confirmExposure } = await import("./transfer-exposure.js");
    const paths = [{ from: from.key, to: to.key, isFolder: false }];
    await confirmExposure({ verb, source: from.bucket, target: to.bucket, paths });
    const outcome = await run({ from, to, etag, onProgress, mayReplace: false }).catch(async (error) => {
      if (!(error instanceof KeyTaken && (await askToReplace(to.key)))) throw error;
      return run({ from, to, etag, onProgress, mayReplace: true });
    });
    toast(`${done} ${nameOf(from.key)}${outcome === "original stays" ? `. ${ORIGINALS_STAY}` : ""}`);
    if (bar.isConnected) go("object", to);
  };
  const path = input("New key", { name: "key", value: editable(from.key), required: true, autofocus: true });
  const picker = verb === "Copy" && (await import("./folder-picker.js"));
  await formDialog(
    { title: `${verb} ${from.key}`, submit: verb, action },
    picker ? picker.folderPicker(from.bucket, path, (typed) => folderOf(edited(typed))) : path,
    h("p", { class: "hint" }, hint),
    verb === "Rename" && originalsStayNotice({ bucket: from.bucket, key: from.key }),
    bar,
  );
}

/**
 * @param {"Copy" | "Rename"} verb
 * @param {{bucket: string, prefix: string}} from
 */
export async function transferFolder(verb, from) {
  await (await import("./transfer-selection.js")).transferFolder(verb, from);
}

/**
 * Tells a visitor who may not delete versions what a move leaves behind.
 * @param {{bucket: string, key?: string, prefix?: string}} source
 */
export function originalsStayNotice(source) {
  const place = h("div");
  const words = `You may not delete versions, so the console makes a copy. ${ORIGINALS_STAY} Both take up space.`;
  may({ action: "s3:DeleteObjectVersion", ...source }).then(async (isAllowed) => {
    if (!isAllowed && (await keepsVersions(source.bucket))) fill(place, notice("info", words));
  });
  return place;
}

/**
 * @param {import("./stored.js").Place} from
 * @param {string} [etag] of the object that the visitor has seen
 */
export function makeCurrent(from, etag) {
  const to = { bucket: from.bucket, key: from.key };
  const { bar, onProgress } = progressBar();
  const action = async () => {
    await copyObject({ from, to, etag, onProgress, mayReplace: true });
    toast("The version is current again");
    if (bar.isConnected) go("object", to);
  };
  return formDialog(
    { title: "Make this version current?", submit: "Make current", action },
    h("code", {}, from.versionId),
    h("p", { class: "name" }, `A copy of this version becomes the newest version of ${from.key}.`),
    h("p", { class: "hint" }, "Other versions stay. If versioning is suspended, the copy replaces the version “null”."),
    bar,
  );
}

/** @param {string} key */
function askToReplace(key) {
  return confirmDialog(
    { title: "Replace the existing object?", submit: "Replace", action: () => {} },
    h("p", { class: "name" }, `${key} already exists. Its content is lost, unless the bucket's versioning is on.`),
  );
}

/** Shows the progress of a large copy, and stops the copy if its dialog has closed. */
function progressBar() {
  const bar = h("progress", { hidden: true, "aria-label": "Copied so far" });
  const onProgress = (/** @type {number} */ fraction) => {
    if (!bar.isConnected) throw new Error("The copy has stopped, because its dialog was closed. Nothing was changed.");
    [bar.hidden, bar.value] = [false, fraction];
  };
  return { bar, onProgress };
}
