// Copies or moves a selection, or one folder, object by object. After a stop, each object is at its old place, at its
// new place, or at both.

import { h } from "../../lib/dom.js";
import { count } from "../../lib/format.js";
import { go } from "../../lib/route.js";
import { formDialog } from "../../ui/dialog.js";
import { check, editable, input } from "../../ui/form.js";
import { Batch } from "./batch.js";
import { folderPicker } from "./folder-picker.js";
import { checkKey, parentOf, typedFolder } from "./keys.js";
import { removeEntry } from "./removal.js";
import { Selection } from "./selection.js";
import { isSameBucket, KeyTaken } from "./transfer.js";
import { ORIGINALS_STAY, originalsStayNotice, WAYS } from "./transfer-dialogs.js";
import { confirmExposure } from "./transfer-exposure.js";
import { refuseManifests } from "./transfer-manifests.js";

/** @typedef {{bucket: string, prefix: string}} Folder */
/**
 * @typedef {object} Plan
 * @property {keyof typeof WAYS} verb
 * @property {Selection} selection
 * @property {Folder} target
 * @property {boolean} mayReplace
 * @property {() => Promise<void>} [finish] runs once every object has arrived
 */

const ONE_BY_ONE = "This tab works through the objects one by one. Keep it open until the end.";
const INSIDE = "The new place is inside the old folder.";

/**
 * Resolves to false if the visitor cancels.
 * @param {"Copy" | "Move"} verb
 * @param {Selection} selection
 */
export async function transferSelection(verb, selection) {
  const { prefix, entries, old } = selection;
  const nested = entries.find(({ key }) => parentOf(key).length > prefix.length);
  const remarks = [
    nested && `Subfolders are kept: ${selection.pathOf(nested)} gets this path below the target.`,
    old.length > 0 && `An old version becomes an object such as ${selection.pathOf(old[0])}, and replaces nothing.`,
    old.length > 0 && verb === "Move" && "The version itself is then deleted for good.",
  ];
  const placeholder = "The top of the bucket";
  const path = input("Folder", { name: "prefix", value: editable(prefix), placeholder, autofocus: true });
  const plan = await ask({ verb, selection, title: `${verb} ${count(entries.length, "item")}` }, [
    selection.describe(),
    h("p", { class: "hint" }, remarks.filter(Boolean).join(" ") || ONE_BY_ONE),
    folderPicker(selection.bucket, path, typedFolder),
  ]);
  if (plan) await carryOut(plan);
  return Boolean(plan);
}

/**
 * @param {"Copy" | "Rename"} verb
 * @param {Folder} from
 */
export async function transferFolder(verb, from) {
  const selection = new Selection(from, [{ kind: "folder", key: from.prefix }]);
  const path = input("New path", { name: "prefix", value: editable(from.prefix), autofocus: true });
  const plan = await ask({ verb, selection, title: `${verb} ${from.prefix}` }, [
    h("p", {}, ONE_BY_ONE),
    verb === "Copy" ? folderPicker(from.bucket, path, (typed) => parentOf(typedFolder(typed))) : path,
  ]);
  if (plan) go("objects", (await carryOut(plan)) ? plan.target : from);
}

/**
 * @param {{verb: Plan["verb"], selection: Selection, title: string}} question
 * @param {import("../../lib/dom.js").Child} fields
 */
async function ask({ verb, selection, title }, fields) {
  /** @type {Plan} */
  const plan = { verb, selection, target: { bucket: selection.bucket, prefix: "" }, mayReplace: false };
  const action = async (/** @type {import("../../ui/form.js").Values} */ values) => {
    plan.target = { bucket: values.bucket?.trim() ?? selection.bucket, prefix: typedFolder(values.prefix) };
    plan.mayReplace = "replace" in values;
    checkTarget(plan);
    const paths = selection.entries.map((entry) => ({
      from: entry.key,
      to: plan.target.prefix + selection.pathOf(entry),
      isFolder: entry.kind === "folder",
    }));
    plan.finish = await confirmExposure({ verb, source: selection.bucket, target: plan.target.bucket, paths });
  };
  const isConfirmed = await formDialog(
    { title, submit: verb, action },
    fields,
    check("Replace existing objects", { name: "replace", hint: "Otherwise they stay, and are listed at the end." }),
    h("p", { class: "hint" }, WAYS[verb].hint),
    verb !== "Copy" && originalsStayNotice({ bucket: selection.bucket, prefix: selection.prefix }),
  );
  return isConfirmed && plan;
}

/** @param {Plan} plan */
function checkTarget({ selection, target }) {
  checkKey(target.prefix);
  if (!isSameBucket(selection.bucket, target.bucket)) return;
  if (selection.isInFolder(target.prefix)) throw new Error(INSIDE);
  if (target.prefix === selection.prefix && selection.old.length < selection.entries.length) {
    throw new Error("The selection is in this folder already. Choose another one.");
  }
}

/**
 * Resolves to whether everything was done.
 * @param {Plan} plan
 */
async function carryOut({ verb, selection, target, mayReplace, finish }) {
  const { run, doing, done } = WAYS[verb];
  const { bucket } = selection;
  const isComplete = await new Batch(done).run(doing, async (batch) => {
    if (verb !== "Copy") await refuseManifests(selection, batch);
    await selection.each(batch, async (entry) => {
      const { key, versionId, etag, size, isOld } = entry;
      const to = { bucket: target.bucket, key: target.prefix + selection.pathOf(entry) };
      // The top of a bucket needs no object that marks it as a folder.
      if (to.key === "" && size === 0) return verb !== "Copy" && removeEntry(bucket, entry);
      checkKey(to.key);
      // Such a key holds an object that still waits for its turn, or the listing would find it a second time.
      if (isSameBucket(bucket, to.bucket) && selection.covers(to.key)) {
        throw new Error(selection.isInFolder(to.key) ? INSIDE : "The new key is that of another selected object.");
      }
      const isFolderMark = to.key.endsWith("/") && size === 0;
      const onProgress = () => batch.throwIfStopped();
      try {
        const outcome = await run({
          from: { bucket, key, versionId },
          to,
          etag,
          onProgress,
          mayReplace: mayReplace && !isOld,
        });
        if (outcome === "original stays") batch.noteRemark(ORIGINALS_STAY);
      } catch (error) {
        // Two folders of one name merge.
        if (!(isFolderMark && error instanceof KeyTaken)) throw error;
        if (verb !== "Copy") await removeEntry(bucket, entry);
      }
    });
  });
  if (isComplete) await finish?.();
  return isComplete;
}
