// The dialogs that copy or rename an object or a folder, and that make an old version the current one.

import { h } from "../../lib/dom.js";
import { go } from "../../lib/route.js";
import { confirmDialog, formDialog } from "../../ui/dialog.js";
import { check, editable, edited, input } from "../../ui/form.js";
import { toast } from "../../ui/notice.js";
import { Batch } from "./batch.js";
import { checkKey, nameOf, typedFolder } from "./keys.js";
import { removeEntry } from "./removal.js";
import { copyObject, KeyTaken, renameObject } from "./transfer.js";

/** @typedef {import("../../ui/form.js").Values} Values */

const KEPT = "Metadata, tags and class are kept. So is the encryption, unless the bucket has a stronger default.";
const WAYS = {
  Copy: { run: copyObject, doing: "Copying", done: "Copied", hint: `${KEPT} ACLs and locks are not copied.` },
  Rename: {
    run: renameObject,
    doing: "Renaming",
    done: "Renamed",
    hint: `${KEPT} Old versions keep the old key. An ACL is lost if the new key is in another metadata shard.`,
  },
};

/**
 * @param {keyof typeof WAYS} verb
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
    if (to.bucket === from.bucket && to.key === from.key) throw new Error("The new key is the same as the old one.");
    await run({ from, to, etag, onProgress, mayReplace: false }).catch(async (error) => {
      if (!(error instanceof KeyTaken && (await askToReplace(to.key)))) throw error;
      await run({ from, to, etag, onProgress, mayReplace: true });
    });
    toast(`${done} ${nameOf(from.key)}`);
    if (bar.isConnected) go("object", to);
  };
  await formDialog(
    { title: `${verb} ${from.key}`, submit: verb, action },
    verb === "Copy" && input("Bucket", { name: "bucket", value: from.bucket, required: true }),
    input("New key", { name: "key", value: editable(from.key), required: true, autofocus: true, hint }),
    bar,
  );
}

/**
 * @param {keyof typeof WAYS} verb
 * @param {{bucket: string, prefix: string}} from
 */
export async function transferFolder(verb, from) {
  const { run, doing, done, hint } = WAYS[verb];
  const { bucket, prefix } = from;
  let [target, mayReplace] = [from, false];
  // The listing would find such a key, and work on it a second time.
  const refuseInside = (/** @type {string} */ key) => {
    if (target.bucket === bucket && key.startsWith(prefix)) throw new Error("The new place is inside the old folder.");
  };
  const action = (/** @type {Values} */ values) => {
    target = { bucket: values.bucket?.trim() ?? bucket, prefix: typedFolder(values.prefix) };
    mayReplace = "replace" in values;
    checkKey(target.prefix);
    refuseInside(target.prefix);
  };
  const isConfirmed = await formDialog(
    { title: `${verb} ${prefix}`, submit: verb, action },
    h("p", {}, "This tab works through the objects one by one. Keep it open until the end."),
    verb === "Copy" && input("Bucket", { name: "bucket", value: bucket, required: true }),
    input("New path", { name: "prefix", value: editable(prefix), autofocus: true, hint }),
    check("Replace existing objects", { name: "replace", hint: "Otherwise they stay, and are listed at the end." }),
  );
  if (!isConfirmed) return;
  const isComplete = await new Batch(done).run(doing, async (batch) => {
    for await (const page of batch.pages({ ...from, withVersions: false })) {
      await batch.each(page, async (entry) => {
        const { key, size } = entry;
        const to = { bucket: target.bucket, key: target.prefix + key.slice(prefix.length) };
        // The top of a bucket needs no object that marks it as a folder.
        if (to.key === "" && size === 0) return verb === "Rename" && removeEntry(bucket, entry);
        refuseInside(to.key);
        return run({ from: { bucket, key }, to, mayReplace, onProgress: () => batch.throwIfStopped() });
      });
    }
  });
  go("objects", isComplete ? target : from);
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
