// Reads the pages of a listing.

import { s3Xml } from "../../api/services.js";
import { text } from "../../lib/xml.js";
import { compareKeys, justBefore } from "./keys.js";

/**
 * @typedef {object} Entry
 * @property {"folder" | "object" | "marker"} kind
 * @property {string} key
 * @property {string} [versionId]
 * @property {boolean} [isOld]
 * @property {string} [etag]
 * @property {number} [size]
 * @property {string} [modified]
 */
/**
 * @typedef {object} Scope
 * @property {string} bucket
 * @property {string} prefix
 * @property {"/"} [delimiter]
 * @property {boolean} withVersions
 * @property {string} [from] the first key
 * @property {string} [after] the version of that key after which the listing begins
 */
/** @typedef {import("../../lib/route.js").Query} Cursor the parameters that ask for a page */

const PAGE_ENTRIES = 500;
/** @type {Record<string, Entry["kind"]>} */
const KINDS = { CommonPrefixes: "folder", Contents: "object", Version: "object", DeleteMarker: "marker" };

/** @param {{key: string, versionId?: string}} entry */
export function idOf({ key, versionId = "" }) {
  return `${versionId} ${key}`;
}

/**
 * Reads one page, in key order. A page may be empty although more follow.
 * @param {Scope} scope
 * @param {Cursor} cursor `{}` for the first page. It may also set "max-keys".
 * @param {AbortSignal} [signal]
 * @returns {Promise<{entries: Entry[], next: Cursor | null}>}
 */
export async function readPage({ withVersions, from, after, ...place }, cursor, signal) {
  const start = from ? justBefore(from) : null;
  const markers = after ? { "key-marker": from, "version-id-marker": after } : { "key-marker": start };
  const kind = withVersions ? { versions: "", ...markers } : { "list-type": 2, "start-after": start };
  const query = { ...place, ...kind, "encoding-type": "url", "max-keys": PAGE_ENTRIES, ...cursor };
  const page = await s3Xml("GET", query, { signal });
  const entries = [...page.children].filter((child) => child.localName in KINDS).map(entryOf);
  entries.sort((left, right) => compareKeys(left.key, right.key));
  if (text(page, "IsTruncated") !== "true") return { entries, next: null };
  if (!withVersions) return { entries, next: { "continuation-token": text(page, "NextContinuationToken") } };
  const key = decodeURIComponent(text(page, "NextKeyMarker"));
  return { entries, next: { "key-marker": key, "version-id-marker": text(page, "NextVersionIdMarker") || null } };
}

/**
 * @param {Element} listed
 * @returns {Entry}
 */
function entryOf(listed) {
  const kind = KINDS[listed.localName];
  /** @type {Record<string, string>} One walk over the children, because a sort reads 100,000 entries. */
  const fields = {};
  for (let child = listed.firstElementChild; child; child = child.nextElementSibling) {
    fields[child.localName] = child.textContent ?? "";
  }
  if (kind === "folder") return { kind, key: decodeURIComponent(fields.Prefix) };
  return {
    kind,
    key: decodeURIComponent(fields.Key),
    versionId: fields.VersionId || undefined,
    isOld: fields.IsLatest === "false",
    etag: fields.ETag || undefined,
    size: Number(fields.Size ?? 0),
    modified: fields.LastModified,
  };
}
