// Deletes an object, a version, a selection or a folder, after a question.

import { isError } from "../../api/http.js";
import { ifAllowed } from "../../api/rights.js";
import { s3Xml } from "../../api/services.js";
import { fill, h } from "../../lib/dom.js";
import { count } from "../../lib/format.js";
import { text } from "../../lib/xml.js";
import { confirmDialog } from "../../ui/dialog.js";
import { check } from "../../ui/form.js";
import { messageOf, notice, toast } from "../../ui/notice.js";
import { Batch } from "./batch.js";
import { nameOf } from "./keys.js";
import { readPage } from "./listing.js";
import { removeEntry, removePage } from "./removal.js";
import { entryList, Selection, wholeFolders } from "./selection.js";

/** @typedef {import("./listing.js").Entry} Entry */

const KEYS_PER_REQUEST = 500;
/** The question counts the objects in folders with at most this many requests. */
const COUNTED_PAGES_MAX = 20;
/** @type {Record<string, string>} by the state of the bucket's versioning */
const FINALITY = {
  "": "This cannot be undone, because the bucket's versioning is off.",
  Enabled: "Versioning is on, so you can undo this while the versions remain.",
  Suspended: "Versioning is suspended. Anything written while it was not on is lost for good.",
};
const OLDER_RETURNS =
  "You have selected a current version or delete marker. The newest remaining version takes its place, " +
  "so old or deleted content can come back.";

/**
 * Resolves to whether the object or the version was deleted.
 * @param {string} bucket
 * @param {Entry} entry
 */
export function deleteOne(bucket, entry) {
  const { key, versionId } = entry;
  const action = () =>
    removeEntry(bucket, entry).then(() => toast(`Deleted ${versionId ? "the version" : nameOf(key)}`));
  if (!versionId) return confirmDialog({ title: `Delete ${key}?`, submit: "Delete", action }, finality(bucket));
  return confirmDialog(
    { title: `Delete this version of ${key}?`, submit: "Delete for good", action },
    h("code", {}, versionId),
    h("p", {}, "This cannot be undone. The newest of the remaining versions is then the current one."),
  );
}

/**
 * Deletes entries, and folders with all that they hold. The folder "" is the whole bucket.
 * @param {string} bucket
 * @param {Entry[]} entries
 * @returns {Promise<"all" | "some" | null>} null if the visitor cancels
 */
export async function deleteEntries(bucket, entries) {
  const answer = await ask(bucket, entries);
  if (!answer) return null;
  const isComplete = await new Batch("Deleted").run("Deleting", async (batch) => {
    const files = entries.filter(({ kind }) => kind !== "folder");
    while (files.length > 0) await removePage(batch, bucket, files.splice(0, KEYS_PER_REQUEST));
    for (const { key } of entries.filter(({ kind }) => kind === "folder")) {
      try {
        for await (const page of batch.pages({ bucket, prefix: key, ...answer })) await removePage(batch, bucket, page);
      } catch (error) {
        if (!isError(error, 403) || entries.length === 1) throw error;
        batch.noteRefusal({ key, reason: messageOf(error) });
      }
    }
  });
  return isComplete ? "all" : "some";
}

/**
 * @param {string} bucket
 * @param {Entry[]} entries
 */
async function ask(bucket, entries) {
  const hasVersions = entries.some(({ versionId }) => versionId);
  const folder = entries.find(({ kind }) => kind === "folder");
  const isBucket = entries[0].key === "";
  const what = folder && entries.length === 1 ? "this folder" : count(entries.length, "item");
  const question = isBucket
    ? { title: `Delete all objects in ${bucket}?`, submit: "Empty bucket", name: bucket }
    : { title: `Delete ${what}?`, submit: hasVersions ? "Delete for good" : "Delete" };
  const hasFiles = entries.some(({ kind }) => kind !== "folder");
  const choice = check(hasFiles ? "Delete all versions in the folders too" : "Delete all versions too", {
    name: "versions",
    hint: `Nothing in ${isBucket ? "the bucket" : "a deleted folder"} can then be brought back.`,
  });
  let withVersions = false;
  const action = (/** @type {import("../../ui/form.js").Values} */ values) => {
    withVersions = "versions" in values;
  };
  const isConfirmed = await confirmDialog(
    { ...question, action },
    !isBucket && entryList(entries),
    folder && entries.length > 1 && extent(new Selection({ bucket, prefix: "" }, entries)),
    // With the focus on the check box, a second Enter would confirm.
    h(
      "div",
      { tabindex: -1, autofocus: !isBucket },
      hasVersions ? "The selected versions cannot be brought back." : finality(bucket, choice),
    ),
    entries.some(({ versionId, isOld }) => versionId && !isOld) && notice("warning", OLDER_RETURNS),
    folder && h("div", {}, ifAllowed({ action: "s3:DeleteObjectVersion", bucket, prefix: folder.key }, choice)),
  );
  return isConfirmed && { withVersions };
}

/**
 * Says that the selection has folders, and then how many objects they hold. A search has shown only some of them.
 * @param {Selection} selection
 */
function extent(selection) {
  const start = `This includes ${wholeFolders(selection.folders.length)}`;
  const words = h("p", { "aria-live": "polite" }, `${start}.`);
  countInFolders(selection).then(
    (objects) => fill(words, `${start}: ${objects}.`),
    () => {},
  );
  return words;
}

/** @param {Selection} selection */
async function countInFolders({ bucket, folders }) {
  let objects = 0;
  let pages = 0;
  for (const { key } of folders) {
    /** @type {import("./listing.js").Cursor | null} */
    let cursor = {};
    while (cursor) {
      if (pages++ === COUNTED_PAGES_MAX) return `at least ${count(objects, "object")}`;
      const page = await readPage({ bucket, prefix: key, withVersions: false }, cursor);
      objects += page.entries.length;
      cursor = page.next;
    }
  }
  return count(objects, "current object");
}

/**
 * Says whether an ordinary delete can be undone. The first words stay if the bucket's versioning cannot be read.
 * @param {string} bucket
 * @param {HTMLElement} [aboutVersions] is removed if the bucket has no versions
 */
function finality(bucket, aboutVersions) {
  const words = h("p", { "aria-live": "polite" }, "You can undo this only if the bucket's versioning is on.");
  s3Xml("GET", { bucket, versioning: "" }).then(
    (state) => {
      fill(words, FINALITY[text(state, "Status")]);
      if (!text(state, "Status")) aboutVersions?.remove();
    },
    () => {},
  );
  return words;
}
