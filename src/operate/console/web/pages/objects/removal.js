// The requests that delete. Their conditions spare a later write, whether the page is stale or a request is repeated.

import { errorOf, isError, xmlOf } from "../../api/http.js";
import { s3 } from "../../api/services.js";
import { all, element, text } from "../../lib/xml.js";
import { idOf } from "./listing.js";
import { CHANGED } from "./stored.js";

/** @typedef {import("./listing.js").Entry} Entry */

/** XML cannot hold most of these characters, and parsers change the others. */
const UNFIT_FOR_XML = /[\p{Cc}\u2028\ufffe\uffff]/u;
const ALREADY_GONE = ["NoSuchKey", "NoSuchVersion"];

/**
 * @param {string} bucket
 * @param {Entry} entry
 */
export async function removeEntry(bucket, entry) {
  const { ETag, Size, LastModifiedTime } = conditionsOf(entry);
  const headers = {
    "if-match": ETag,
    "x-amz-if-match-size": Size,
    "x-amz-if-match-last-modified-time": LastModifiedTime,
  };
  try {
    await s3("DELETE", { bucket, key: entry.key, versionId: entry.versionId }, { headers });
  } catch (error) {
    if (ETag && isError(error, "AccessDenied")) await removeEntry(bucket, withoutETag(entry));
    else if (!isError(error, ...ALREADY_GONE)) throw isError(error, 412) ? new Error(CHANGED) : error;
  }
}

/**
 * @param {import("./batch.js").Batch} batch
 * @param {string} bucket
 * @param {Entry[]} entries
 */
export async function removePage(batch, bucket, entries) {
  const unfit = entries.filter(({ key }) => UNFIT_FOR_XML.test(key));
  await batch.each(unfit, (entry) => batch.persist(() => removeEntry(bucket, entry)));
  const sent = new Map(entries.filter((entry) => !unfit.includes(entry)).map((entry) => [idOf(entry), entry]));
  if (sent.size === 0) return;
  const document = element("Delete", [...sent.values()].map(elementOf));
  const answer = await batch.persist(() => s3("POST", { bucket, delete: "" }, { document }));
  const [result, requestId] = [xmlOf(answer)?.documentElement, answer.getResponseHeader("x-amz-request-id")];
  if (result?.localName !== "DeleteResult") throw errorOf(answer);
  batch.noteDone(all(result, "Deleted").length);
  const again = [];
  for (const error of all(result, "Error")) {
    const [key, versionId, code, message] = ["Key", "VersionId", "Code", "Message"].map((name) => text(error, name));
    const entry = sent.get(idOf({ key, versionId }));
    if (code === "AccessDenied" && entry && conditionsOf(entry).ETag) again.push(withoutETag(entry));
    else if (ALREADY_GONE.includes(code)) batch.noteDone(1);
    else batch.noteRefusal({ key, versionId, reason: code === "PreconditionFailed" ? CHANGED : message, requestId });
  }
  await removePage(batch, bucket, again);
}

/** @param {Entry} entry */
function elementOf(entry) {
  const fields = Object.entries({ Key: entry.key, VersionId: entry.versionId, ...conditionsOf(entry) });
  return element("Object", ...fields.map(([name, value]) => !!value && element(name, value)));
}

/**
 * @param {Entry} entry
 * @returns {{ETag?: string, Size?: string, LastModifiedTime?: string}}
 */
function conditionsOf({ kind, versionId, etag, size, modified }) {
  // "null" is the only id that a later write can take over.
  if (versionId && versionId !== "null") return {};
  // A marker meets every condition on the size, and no object meets this one.
  if (kind === "marker") return { Size: String(Number.MAX_SAFE_INTEGER) };
  return { ETag: etag, Size: size?.toString(), LastModifiedTime: modified };
}

/**
 * A condition on the ETag needs the right to read the object. Those on size and time do not.
 * @param {Entry} entry
 */
function withoutETag(entry) {
  return { ...entry, etag: undefined };
}
