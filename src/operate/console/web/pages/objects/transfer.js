// Copies or moves one object on the server, with its metadata, tags, class and encryption. A private ACL stays.

import { ApiError, isError } from "../../api/http.js";
import { may } from "../../api/rights.js";
import { s3, s3Xml } from "../../api/services.js";
import { session } from "../../api/session.js";
import { encodeQuery } from "../../lib/route.js";
import { mapFew } from "../../lib/tasks.js";
import { element, serialise, text } from "../../lib/xml.js";
import { removeEntry } from "./removal.js";
import { CHANGED, headersBelow, readHead } from "./stored.js";
import { readTags } from "./tags.js";

/**
 * @typedef {object} Transfer
 * @property {import("./stored.js").Place} from
 * @property {{bucket: string, key: string}} to
 * @property {string} [etag] a source with another ETag is refused
 * @property {boolean} mayReplace
 * @property {(fraction: number) => void} onProgress called between the parts of a large copy; it throws to stop
 */
/** @typedef {import("./stored.js").Head} Head */
/** @typedef {"done" | "original stays"} Outcome the original can stay as an old version, behind a delete marker */

/** The limits of CopyObject and of a multipart upload. */
const WHOLE_BYTES_MAX = 5 * 2 ** 30;
const PARTS_MAX = 10_000;
const PART_BYTES_MIN = 256 * 2 ** 20;
/** A rename is silent while it gives up to 5 GiB the bucket's default encryption. */
const RENAME_SECONDS_MAX = 900;
/** A copy takes these from its request, never from its source. */
const SETTINGS = /^x-amz-(storage-class|website-redirect-location)/;
/** The object has an ACL that keeps it closed in a bucket with a public ACL of OSS. */
const STAYS_PRIVATE = "x-cairn-stays-private";
const ENCRYPTION = "x-amz-server-side-encryption";
/** From the weakest to the strongest. */
const ALGORITHMS = ["AES256", "aws:kms", "aws:kms:dsse"];

export class KeyTaken extends Error {
  message = "Another object already has the new key.";
}

/**
 * Returns whether two names mean one bucket, as "photos" and "lab:photos" do in the namespace "lab".
 * @param {string} one
 * @param {string} other
 */
export function isSameBucket(one, other) {
  const whole = (/** @type {string} */ name) => (name.includes(":") ? name : `${session().namespace}:${name}`);
  return whole(one) === whole(other);
}

/**
 * Returns whether a plain delete keeps the object as an old version.
 * @param {string} bucket
 */
export async function keepsVersions(bucket) {
  const state = await s3Xml("GET", { bucket, versioning: "" }).catch(() => null);
  return text(state, "Status") === "Enabled";
}

/**
 * Gives an object a new key: in one step if the server can, and otherwise by a copy and a delete.
 * @param {Transfer} transfer
 * @returns {Promise<Outcome>}
 */
export async function moveObject(transfer) {
  const { from, to } = transfer;
  if (from.versionId || !isSameBucket(from.bucket, to.bucket)) return copyAndDelete(transfer, await readHead(from));
  const source = encodeURIComponent(`/${from.bucket.replace(/^.*:/, "")}/${from.key}`);
  const headers = {
    "x-amz-rename-source": source,
    "x-amz-rename-source-if-match": transfer.etag,
    // Browsers and proxies repeat requests by themselves. Plain HTTP has no `randomUUID`.
    "x-amz-client-token": crypto.getRandomValues(new Uint32Array(4)).join("-"),
    ...guard(transfer),
  };
  try {
    await s3("PUT", { ...to, renameObject: "" }, { headers, silenceSeconds: RENAME_SECONDS_MAX });
    return "done";
  } catch (error) {
    if (isError(error, 412)) throw await failedCondition(transfer);
    if (!isError(error, 501, "AccessDenied")) throw error;
    const head = await readHead(from);
    // A rename takes a version away, which needs s3:DeleteObjectVersion. A delete marker needs no such right.
    if (isError(error, 501) || hasOwnId(head) || (await keepsVersions(from.bucket)))
      return copyAndDelete(transfer, head);
    throw error;
  }
}

/**
 * @param {Transfer} transfer
 * @returns {Promise<Outcome>}
 */
export async function copyObject(transfer) {
  await copy(transfer, await readHead(transfer.from));
  return "done";
}

/**
 * A listing shows a symlink's own ETag, and a read that of its target. So these two cannot be compared.
 * @param {string | undefined} seenETag
 * @param {Head} head
 */
export function hasChanged(seenETag, head) {
  return Boolean(seenETag) && seenETag !== head.etag && !head["x-cairn-symlink"];
}

/** @param {Head} head */
function hasOwnId(head) {
  return (head["x-amz-version-id"] ?? "null") !== "null";
}

/**
 * @param {Transfer} transfer
 * @param {Head} head
 * @returns {Promise<Outcome>}
 */
async function copyAndDelete(transfer, head) {
  const { bucket, key, versionId } = transfer.from;
  const isRetained = Date.parse(head["x-amz-object-lock-retain-until-date"] ?? "") > Date.now();
  if (isRetained || head["x-amz-object-lock-legal-hold"] === "ON") {
    throw new Error("An object with a retention or a legal hold cannot be renamed or moved.");
  }
  if (head["x-cairn-symlink"]) throw new Error("This move needs a copy, which would turn the symlink into an object.");
  const action = versionId ? "s3:DeleteObjectVersion" : "s3:DeleteObject";
  if (!(await may({ action, bucket, key }))) throw new Error(`To move or rename this object, you need ${action}.`);
  await copy(transfer, head);
  const seen = { etag: head.etag, modified: head["last-modified"] };
  await removeEntry(bucket, { kind: "object", key, versionId, ...seen }).catch((refusal) => {
    throw new ApiError({
      ...refusal,
      message: `The copy is made, but the original was not deleted. ${refusal.message}`,
    });
  });
  if (versionId || !head["x-amz-version-id"]) return "done";
  return hasOwnId(head) || (await keepsVersions(bucket)) ? "original stays" : "done";
}

/**
 * @param {Transfer} transfer
 * @param {Head} head
 * @returns {Promise<void>}
 */
async function copy(transfer, head) {
  if (hasChanged(transfer.etag, head)) throw new Error(CHANGED);
  try {
    if (Number(head["content-length"]) > WHOLE_BYTES_MAX) return await copyInParts(transfer, head);
    const headers = { ...sourceOf(transfer, head), ...(await settingsOf(transfer, head)), ...guard(transfer) };
    requireETag(await s3("PUT", transfer.to, { headers }));
  } catch (error) {
    // In a bucket without ACLs, no ACL can open the copy.
    if (head[STAYS_PRIVATE] && isError(error, "AccessControlListNotSupported")) {
      return copy(transfer, { ...head, [STAYS_PRIVATE]: undefined });
    }
    throw isError(error, "PreconditionFailed") ? await failedCondition({ ...transfer, etag: head.etag }) : error;
  }
}

/**
 * Finds out whether the condition on the source has failed, or that on the new key.
 * @param {Transfer} transfer
 */
async function failedCondition({ from, etag }) {
  return etag && (await readHead(from)).etag !== etag ? new Error(CHANGED) : new KeyTaken();
}

/**
 * A slow copy begins its answer early, and a proxy can end that answer as if it were whole.
 * @param {XMLHttpRequest} answer
 */
function requireETag(answer) {
  const etag = answer.responseText.match(/<ETag>([^<]+)<\/ETag>/)?.[1];
  if (!etag) throw new Error("The answer was cut short, so the copy may be missing. The original is unchanged.");
  return etag.replace(/&quot;|&#34;/g, '"');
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
    ...(await settingsOf(transfer, head)),
    ...Object.fromEntries([...headersBelow(head, "x-cairn-stored-"), ...metadata]),
    "cairn-upload-bytes": head["content-length"],
    "x-amz-tagging": encodeQuery(Object.fromEntries(await readTags(from))) || null,
  };
  const upload = { ...to, uploadId: text(await s3Xml("POST", { ...to, uploads: "" }, { headers }), "UploadId") };
  try {
    // As a `document`, it would get a checksum, which this request takes for that of the object.
    const body = serialise(element("CompleteMultipartUpload", await copyParts(transfer, head, upload)));
    requireETag(await s3("POST", upload, { body, headers: guard(transfer) }));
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
    const etag = requireETag(await s3("PUT", { ...upload, partNumber }, { headers }));
    transfer.onProgress(++done / numbers.length);
    return element("Part", element("PartNumber", String(partNumber)), element("ETag", etag));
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

/**
 * @param {Transfer} transfer
 * @param {Head} head
 */
async function settingsOf(transfer, head) {
  const keepsEncryption = head[ENCRYPTION] && !(await takesDefault(transfer, head));
  const isKept = (/** @type {string} */ name) =>
    SETTINGS.test(name) || (keepsEncryption && name.startsWith(ENCRYPTION));
  return {
    // A HEAD leaves this class out, and the bucket's default can be another.
    "x-amz-storage-class": "STANDARD",
    "x-amz-acl": head[STAYS_PRIVATE] ? "private" : null,
    ...Object.fromEntries(Object.entries(head).filter(([name]) => isKept(name))),
  };
}

/**
 * Returns whether the copy of an encrypted object gets the bucket's default: a stronger one, or in another bucket an
 * equally strong one with another key. Otherwise the copy would depend on the key of the bucket that it has left.
 * @param {Transfer} transfer
 * @param {Head} head
 */
async function takesDefault({ from, to }, head) {
  try {
    const rules = await s3Xml("GET", { bucket: to.bucket, encryption: "" });
    const usual = (/** @type {string} */ name) => text(rules, `Rule/ApplyServerSideEncryptionByDefault/${name}`);
    const gain = ALGORITHMS.indexOf(usual("SSEAlgorithm")) - ALGORITHMS.indexOf(head[ENCRYPTION] ?? "");
    const ownKey = head[`${ENCRYPTION}-aws-kms-key-id`];
    if (gain !== 0 || !ownKey || isSameBucket(from.bucket, to.bucket)) return gain > 0;
    return ownKey !== usual("KMSMasterKeyID");
  } catch (error) {
    if (isError(error, 404)) return false;
    if (!(error instanceof ApiError && error.status === 403)) throw error;
    // The bucket already holds these bytes with this encryption.
    if (isSameBucket(from.bucket, to.bucket)) return false;
    const message = `To copy an encrypted object to ${to.bucket}, you need s3:GetEncryptionConfiguration there.`;
    throw new ApiError({ ...error, message });
  }
}

/** @param {Transfer} transfer */
function guard({ mayReplace }) {
  return { "if-none-match": mayReplace ? null : "*" };
}
