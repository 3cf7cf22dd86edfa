// Reads the pages of a listing. Patterns take the answer apart, because the browser frees parsed XML late: a sort
// of 100,000 keys then grew the tab by 70 MiB more. The patterns are safe, since no text in XML holds a "<".

import { s3 } from "../../api/services.js";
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
const LISTED = /<(CommonPrefixes|Contents|Version|DeleteMarker)>(.*?)<\/\1>/gs;
/** @type {Record<string, string>} */
const ENTITIES = { amp: "&", apos: "'", gt: ">", lt: "<", quot: '"' };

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
  const page = (await s3("GET", query, { signal })).responseText;
  if (!/<\/List(Bucket|Versions)Result>\s*$/.test(page.slice(-100))) throw new Error("The answer is not a listing.");
  const listed = Array.from(page.matchAll(LISTED), ([, name, content]) => entryOf(KINDS[name], content));
  listed.sort((left, right) => compareKeys(left.key, right.key));
  // A part of a text keeps the whole text in memory, but a copy does not.
  return structuredClone({ entries: listed, next: cursorAfter(page, withVersions) });
}

/**
 * @param {string} page
 * @param {boolean} withVersions
 * @returns {Cursor | null}
 */
function cursorAfter(page, withVersions) {
  if (field(page, "IsTruncated") !== "true") return null;
  if (!withVersions) return { "continuation-token": field(page, "NextContinuationToken") };
  const key = decodeURIComponent(field(page, "NextKeyMarker"));
  return { "key-marker": key, "version-id-marker": field(page, "NextVersionIdMarker") || null };
}

/**
 * @param {Entry["kind"]} kind
 * @param {string} listed
 * @returns {Entry}
 */
function entryOf(kind, listed) {
  if (kind === "folder") return { kind, key: decodeURIComponent(field(listed, "Prefix")) };
  return {
    kind,
    key: decodeURIComponent(field(listed, "Key")),
    versionId: field(listed, "VersionId") || undefined,
    isOld: field(listed, "IsLatest") === "false",
    etag: field(listed, "ETag") || undefined,
    size: Number(field(listed, "Size")),
    modified: field(listed, "LastModified"),
  };
}

/**
 * Returns the text of the first element with this name, or "".
 * @param {string} xml
 * @param {string} name
 */
function field(xml, name) {
  const tag = xml.indexOf(`<${name}>`);
  if (tag < 0) return "";
  const start = tag + name.length + 2;
  return xml
    .slice(start, xml.indexOf("<", start))
    .replace(/&(#?)(\w+);/g, (_, isNumber, entity) =>
      isNumber ? String.fromCodePoint(Number(`0${entity}`)) : ENTITIES[entity],
    );
}
