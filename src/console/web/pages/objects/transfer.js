// Copies or renames one object on the server, with its metadata, tags, class and encryption.

import { ApiError, isError } from "../../api/http.js";
import { s3, s3Xml } from "../../api/services.js";
import { encodeQuery } from "../../lib/route.js";
import { mapFew } from "../../lib/tasks.js";
import { element, serialise, text } from "../../lib/xml.js";
import { headersBelow, readHead } from "./stored.js";
import { readTags } from "./tags.js";

/**
 * @typedef {object} Transfer
 * @property {import("./stored.js").Place} from
 * @property {{bucket: string, key: string}} to
 * @property {boolean} mayReplace
 * @property {(fraction: number) => void} onProgress called between the parts of a large copy; it throws to stop
 */
/** @typedef {import("./stored.js").Head} Head */

/** The limits of CopyObject and of a multipart upload. */
const WHOLE_BYTES_MAX = 5 * 2 ** 30;
const PARTS_MAX = 10_000;
const PART_BYTES_MIN = 256 * 2 ** 20;
/** A rename is silent while it gives up to 5 GiB the bucket's default encryption. */
const RENAME_SECONDS_MAX = 900;
/** A copy takes these from its request, never from its source. */
const SETTINGS = /^x-amz-(storage-class|website-redirect-location|server-side-encryption)/;

export class KeyTaken extends Error {
  message = "Another object already has the new key.";
}

/** @param {Transfer} transfer */
export async function renameObject(transfer) {
  const { from, to } = transfer;
  const source = encodeURIComponent(`/${from.bucket.replace(/^.*:/, "")}/${from.key}`);
  const headers = { "x-amz-rename-source": source, ...guard(transfer) };
  try {
    await s3("PUT", { ...to, renameObject: "" }, { headers, silenceSeconds: RENAME_SECONDS_MAX });
  } catch (error) {
    // 501 means that the two keys are in different metadata shards.
    if (!isError(error, 501)) throw isError(error, 412) ? new KeyTaken() : error;
    const etag = await copyObject(transfer);
    await s3("DELETE", from, { headers: { "if-match": etag } }).catch((refusal) => {
      const reason = isError(refusal, 412) ? "Somebody has changed it meanwhile." : refusal.message;
      throw new ApiError({ ...refusal, message: `The copy is made, but the original was not deleted. ${reason}` });
    });
  }
}

/**
 * Returns the ETag of the copied source.
 * @param {Transfer} transfer
 */
export async function copyObject(transfer) {
  const head = await readHead(transfer.from);
  const headers = { ...sourceOf(transfer, head), ...settingsOf(head), ...guard(transfer) };
  try {
    if (Number(head["content-length"]) > WHOLE_BYTES_MAX) await copyInParts(transfer, head);
    else await s3("PUT", transfer.to, { headers });
  } catch (error) {
    if (!isError(error, "PreconditionFailed")) throw error;
    const isUnchanged = (await readHead(transfer.from)).etag === head.etag;
    throw isUnchanged ? new KeyTaken() : new Error("Somebody has changed the object during the copy. Try again.");
  }
  return head.etag;
}

/**
 * @param {Transfer} transfer
 * @param {Head} head
 */
async function copyInParts(transfer, head) {
  const { from, to, mayReplace } = transfer;
  // The completion checks this again, but only after minutes of copying.
  if (!mayReplace && (await s3("HEAD", to).catch(() => false))) throw new KeyTaken();
  const metadata = Object.entries(head).filter(([name]) => name.startsWith("x-amz-meta-"));
  const headers = {
    ...settingsOf(head),
    ...Object.fromEntries([...headersBelow(head, "x-cairn-stored-"), ...metadata]),
    "x-amz-tagging": encodeQuery(Object.fromEntries(await readTags(from))) || null,
  };
  const upload = { ...to, uploadId: text(await s3Xml("POST", { ...to, uploads: "" }, { headers }), "UploadId") };
  try {
    // As a `document`, it would get a checksum, which this request takes for that of the object.
    const body = serialise(element("CompleteMultipartUpload", await copyParts(transfer, head, upload)));
    await s3("POST", upload, { body, headers: guard(transfer) });
  } catch (error) {
    await s3("DELETE", upload).catch(() => {});
    throw error;
  }
}

/**
 * @param {Transfer} transfer
 * @param {Head} head
 * @param {import("../../lib/route.js").Query} upload
 */
function copyParts(transfer, head, upload) {
  const bytes = Number(head["content-length"]);
  const partBytes = Math.max(PART_BYTES_MIN, Math.ceil(bytes / PARTS_MAX));
  const numbers = Array.from({ length: Math.ceil(bytes / partBytes) }, (_, index) => index + 1);
  let done = 0;
  return mapFew(numbers, async (partNumber) => {
    const range = `bytes=${(partNumber - 1) * partBytes}-${Math.min(partNumber * partBytes, bytes) - 1}`;
    const headers = { ...sourceOf(transfer, head), "x-amz-copy-source-range": range };
    const part = await s3Xml("PUT", { ...upload, partNumber }, { headers });
    transfer.onProgress(++done / numbers.length);
    return element("Part", element("PartNumber", String(partNumber)), element("ETag", text(part, "ETag")));
  });
}

/**
 * @param {Transfer} transfer
 * @param {Head} head
 */
function sourceOf({ from: { bucket, key, versionId } }, { etag }) {
  const source = encodeURIComponent(`${bucket}/${key}`) + (versionId ? `?${encodeQuery({ versionId })}` : "");
  return { "x-amz-copy-source": source, "x-amz-copy-source-if-match": etag };
}

/** @param {Head} head */
function settingsOf(head) {
  return Object.fromEntries(Object.entries(head).filter(([name]) => SETTINGS.test(name)));
}

/** @param {Transfer} transfer */
function guard({ mayReplace }) {
  return { "if-none-match": mayReplace ? null : "*" };
}
