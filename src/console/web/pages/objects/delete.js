// Deletes an object, a version, a selection or a folder, after a question.

import { errorOf, isError, xmlOf } from "../../api/http.js";
import { s3 } from "../../api/services.js";
import { h } from "../../lib/dom.js";
import { count } from "../../lib/format.js";
import { all, element, text } from "../../lib/xml.js";
import { confirmDialog } from "../../ui/dialog.js";
import { check } from "../../ui/form.js";
import { messageOf, toast } from "../../ui/notice.js";
import { Batch } from "./batch.js";
import { nameOf } from "./keys.js";

/** @typedef {import("./listing.js").Entry} Entry */

const KEYS_PER_REQUEST = 500;
const NAMED_ENTRIES_MAX = 5;
/** XML cannot hold most of these characters, and parsers change the others. */
const UNFIT_FOR_XML = /[\p{Cc}\u2028\ufffe\uffff]/u;
const FINAL_UNLESS_VERSIONED = "You can undo this only if the bucket's versioning is on.";

/**
 * Resolves to whether the object or the version was deleted.
 * @param {import("./stored.js").Place} place
 */
export function deleteOne(place) {
  const [name, { versionId }] = [nameOf(place.key), place];
  const action = () => s3("DELETE", place).then(() => toast(versionId ? "Deleted the version" : `Deleted ${name}`));
  if (!versionId) {
    return confirmDialog({ title: `Delete ${name}?`, submit: "Delete", action }, h("p", {}, FINAL_UNLESS_VERSIONED));
  }
  return confirmDialog(
    { title: `Delete this version of ${name}?`, submit: "Delete for good", action },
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
    while (files.length > 0) await deletePage(batch, bucket, files.splice(0, KEYS_PER_REQUEST));
    for (const { key } of entries.filter(({ kind }) => kind === "folder")) {
      try {
        for await (const page of batch.pages({ bucket, prefix: key, ...answer })) await deletePage(batch, bucket, page);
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
  const hasFolders = entries.some(({ kind }) => kind === "folder");
  const isBucket = entries[0].key === "";
  const what = hasFolders && entries.length === 1 ? "this folder" : count(entries.length, "item");
  const question = isBucket
    ? { title: `Delete all objects in ${bucket}?`, submit: "Empty bucket", name: bucket }
    : { title: `Delete ${what}?`, submit: hasVersions ? "Delete for good" : "Delete" };
  const named = entries
    .slice(0, NAMED_ENTRIES_MAX)
    .map(({ key, kind }) =>
      h("li", {}, h("strong", { class: "name" }, key), kind === "folder" && " and everything in it"),
    );
  const unnamed = entries.length - named.length;
  let withVersions = false;
  const action = (/** @type {import("../../ui/form.js").Values} */ values) => {
    withVersions = "versions" in values;
  };
  const isConfirmed = await confirmDialog(
    { ...question, action },
    !isBucket && h("ul", {}, named, unnamed > 0 && h("li", {}, `${count(unnamed)} more`)),
    // With the focus on the check box, a second Enter would confirm.
    h(
      "p",
      { tabindex: -1, autofocus: !isBucket },
      hasVersions ? "The selected versions cannot be brought back." : FINAL_UNLESS_VERSIONED,
    ),
    hasFolders &&
      check("Delete all versions too", {
        name: "versions",
        hint: `Nothing in ${isBucket ? "the bucket" : "a deleted folder"} can then be brought back.`,
      }),
  );
  return isConfirmed && { withVersions };
}

/**
 * @param {Batch} batch
 * @param {string} bucket
 * @param {Entry[]} entries
 */
async function deletePage(batch, bucket, entries) {
  const unfit = entries.filter(({ key }) => UNFIT_FOR_XML.test(key));
  await batch.each(unfit, ({ key, versionId }) => batch.persist(() => s3("DELETE", { bucket, key, versionId })));
  const objects = entries
    .filter((entry) => !unfit.includes(entry))
    .map(({ key, versionId }) =>
      element("Object", element("Key", key), !!versionId && element("VersionId", versionId)),
    );
  if (objects.length === 0) return;
  const document = element("Delete", objects);
  const answer = await batch.persist(() => s3("POST", { bucket, delete: "" }, { document }));
  const [result, requestId] = [xmlOf(answer)?.documentElement, answer.getResponseHeader("x-amz-request-id")];
  if (result?.localName !== "DeleteResult") throw errorOf(answer);
  batch.noteDone(all(result, "Deleted").length);
  for (const error of all(result, "Error")) {
    const [key, versionId, reason] = ["Key", "VersionId", "Message"].map((name) => text(error, name));
    batch.noteRefusal({ key, versionId, reason, requestId });
  }
}
