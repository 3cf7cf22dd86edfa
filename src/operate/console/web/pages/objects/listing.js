// Reads listings, and holds a bounded stretch of a long one.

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
/** @typedef {{bucket: string, prefix: string, delimiter?: "/", withVersions: boolean, from?: string}} Scope */
/** @typedef {import("../../lib/route.js").Query} Cursor the parameters that ask for a page */

const PAGE_ENTRIES = 500;
/** About 20 MiB with the longest keys. */
const HELD_ENTRIES_MAX = 10_000;
/** @type {Record<string, Entry["kind"]>} */
const KINDS = { CommonPrefixes: "folder", Contents: "object", Version: "object", DeleteMarker: "marker" };

/** @param {{key: string, versionId?: string}} entry */
export function idOf({ key, versionId = "" }) {
  return `${versionId} ${key}`;
}

/**
 * Reads one page, in key order. A page may be empty although more follow.
 * @param {Scope} scope
 * @param {Cursor} cursor `{}` for the first page
 * @param {AbortSignal} [signal]
 * @returns {Promise<{entries: Entry[], next: Cursor | null}>}
 */
export async function readPage({ withVersions, from, ...place }, cursor, signal) {
  const start = from ? justBefore(from) : null;
  const kind = withVersions ? { versions: "", "key-marker": start } : { "list-type": 2, "start-after": start };
  const query = { ...place, ...kind, ...cursor, "encoding-type": "url", "max-keys": PAGE_ENTRIES };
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
  if (kind === "folder") return { kind, key: decodeURIComponent(text(listed, "Prefix")) };
  return {
    kind,
    key: decodeURIComponent(text(listed, "Key")),
    versionId: text(listed, "VersionId") || undefined,
    isOld: text(listed, "IsLatest") === "false",
    etag: text(listed, "ETag") || undefined,
    size: Number(text(listed, "Size")),
    modified: text(listed, "LastModified"),
  };
}

/**
 * The entries of a folder that were read last. S3 lists only forwards, so the way back starts again at the cursor of an
 * earlier page and forgets all later ones. The held entries thus have no gaps or doubles while the folder changes.
 */
export class Listing {
  /** @type {Entry[]} */
  entries = [];
  /** The index of `entries[0]` in the folder. */
  offset = 0;
  /** @type {{index: number, cursor: Cursor | null}[]} The start of each page. The last is unread, or is the end. */
  #starts = [{ index: 0, cursor: {} }];

  /** @param {Scope} scope */
  constructor(scope) {
    this.scope = scope;
  }

  get length() {
    return this.offset + this.entries.length;
  }

  get isComplete() {
    return !this.#starts.at(-1)?.cursor;
  }

  /**
   * @param {number} index
   * @returns {Entry | undefined}
   */
  at(index) {
    return this.entries[index - this.offset];
  }

  /** @param {{first: number, end: number}} range */
  holds({ first, end }) {
    return first >= this.offset && (end <= this.length || this.isComplete);
  }

  /**
   * Returns a listing that holds the range. `anew` also reads the held entries of the range again.
   * @param {{first: number, end: number, anew?: boolean}} range
   * @param {AbortSignal} signal
   * @returns {Promise<Listing>}
   */
  async covering({ first, end, anew }, signal) {
    const startsOver = anew || first < this.offset;
    const next = new Listing(this.scope);
    next.#starts = this.#starts.filter(({ index, cursor }, at) => !startsOver || at === 0 || (cursor && index < first));
    let { index, cursor } = next.#starts[next.#starts.length - 1];
    [next.offset, next.entries] = startsOver ? [index, []] : [this.offset, this.entries];
    while (cursor && next.length < end) {
      const page = await readPage(this.scope, cursor, signal);
      next.entries = next.entries.concat(page.entries.filter((entry) => !this.#marksTheFolder(entry)));
      cursor = page.next;
      next.#starts.push({ index: next.length, cursor });
    }
    if (next.offset > 0 && next.entries.length === 0) return this.covering({ first: 0, end: 1, anew: true }, signal);
    const surplus = Math.min(next.entries.length - HELD_ENTRIES_MAX, first - next.offset);
    if (surplus > 0) [next.offset, next.entries] = [next.offset + surplus, next.entries.slice(surplus)];
    return next;
  }

  /** @param {Entry} entry */
  #marksTheFolder({ key, size, versionId }) {
    return key === this.scope.prefix && key.endsWith("/") && size === 0 && !versionId;
  }
}
