// Shows the headers of an object in plain words.

import { ifAllowed } from "../../api/rights.js";
import { h } from "../../lib/dom.js";
import { count, size, time, UNKNOWN } from "../../lib/format.js";
import { button } from "../../ui/button.js";
import { card, facts } from "../../ui/layout.js";
import { headersBelow } from "./stored.js";

/** @typedef {import("./stored.js").Head} Head */
/** @typedef {[string, import("../../lib/dom.js").Child]} Fact */

/** @type {Record<string, string>} */
const ENCRYPTIONS = { AES256: "SSE-S3", "aws:kms": "SSE-KMS", "aws:kms:dsse": "DSSE-KMS" };
/** @type {Record<string, string>} */
const REPLICATION = { PENDING: "Pending", COMPLETED: "Completed", FAILED: "Failed", REPLICA: "This is a replica" };

/**
 * @param {import("./stored.js").Place} place
 * @param {Head} head
 */
export function detailsCard({ key }, head) {
  const bytes = Number(head["content-length"]);
  const [encryption, replication] = [head["x-amz-server-side-encryption"], head["x-amz-replication-status"]];
  const [restore, expiration] = [head["x-amz-restore"], head["x-amz-expiration"]];
  /** @type {Fact[]} */
  const all = [
    ["Key", h("span", { class: "name" }, key)],
    ["Kind", head["x-cairn-symlink"] && "Symlink. Size and content are those of its target."],
    ["Size", Number.isNaN(bytes) ? UNKNOWN : [size(bytes), bytes >= 1024 && ` (${count(bytes, "byte")})`]],
    ["Modified", time(head["last-modified"])],
    ["Version", code(head["x-amz-version-id"])],
    ["Class", head["x-amz-storage-class"] ?? "STANDARD"],
    ["Restore", restore && (isBeingRestored(head) ? "Under way" : `Readable until ${expiryIn(restore)}`)],
    ["Expires", expiration && `${expiryIn(expiration)}, by a lifecycle rule`],
    ["Encryption", encryption ? (ENCRYPTIONS[encryption] ?? encryption) : "None"],
    ["KMS key", code(head["x-amz-server-side-encryption-aws-kms-key-id"])],
    ["Replication", replication ? (REPLICATION[replication] ?? replication) : "None"],
    ["Redirect", head["x-amz-website-redirect-location"]],
    ["ETag", code(head.etag?.replaceAll('"', ""))],
  ];
  for (const [name, value] of headersBelow(head, "x-amz-checksum-")) {
    if (name !== "type") all.push([name.toUpperCase(), code(value)]);
  }
  return card({ title: "Details" }, facts(all.filter(([, value]) => value)));
}

/**
 * @param {import("./stored.js").Place} place
 * @param {Head} head
 * @param {() => unknown} reload loads the page's data again
 */
export function metadataCard(place, head, reload) {
  const edit = async () => (await (await import("./edit-metadata.js")).editMetadata(place, head)) && reload();
  // An old version cannot change.
  const actions =
    !place.versionId &&
    ifAllowed({ action: "s3:PutObject", ...place }, button("Edit metadata", edit, { kind: "quiet" }));
  const pairs = [...headersBelow(head, "x-cairn-stored-"), ...headersBelow(head, "x-amz-meta-")];
  const missing = Number(head["x-amz-missing-meta"]);
  return card(
    { title: "Metadata", actions },
    facts(pairs.map(([name, value]) => [name, decoded(value)])),
    missing > 0 && h("p", { class: "hint" }, `S3 leaves out ${count(missing, "value")} with invalid UTF-8.`),
  );
}

/** @param {Head} head */
export function isBeingRestored(head) {
  return head["x-amz-restore"]?.includes('ongoing-request="true"');
}

/** @param {string} header */
function expiryIn(header) {
  return time(header.match(/expiry-date="([^"]*)/)?.[1]);
}

/**
 * Reads a header as UTF-8. S3 sends metadata other than ASCII as words of RFC 2047.
 * @param {string} value
 */
export function decoded(value) {
  const words = /=\?UTF-8\?B\?((?:[A-Za-z\d+/]{4})*(?:[A-Za-z\d+/]{2}==|[A-Za-z\d+/]{3}=)?)\?= ?/g;
  const bytes = value.replace(words, (_, word) => atob(word));
  return new TextDecoder().decode(Uint8Array.from(bytes, (byte) => byte.charCodeAt(0)));
}

/** @param {string} [value] */
function code(value) {
  return value && h("code", {}, value);
}
