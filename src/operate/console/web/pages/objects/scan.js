// The model of the list: reads a folder page by page, and keeps the found entries in the chosen order.

import { isTransient } from "../../api/http.js";
import { mapFew } from "../../lib/tasks.js";
import { compareKeys, folderOf } from "./keys.js";
import { idOf, readPage } from "./listing.js";

/** @typedef {import("./listing.js").Entry} Entry */

/** The entries that one list holds, and the keys that a search reads before it asks. About 25 MiB with usual keys. */
export const KEYS_MAX = 100_000;
/** A list in the order of S3 reads this many keys, and more as the visitor scrolls. */
const BROWSED_KEYS = 10_000;
/** The most that S3 sends. The first page is shorter, so that the first rows come soon. */
const PAGE_KEYS = 1000;
const CHECKED_KEYS = 100;
const SORT_PAUSE_MILLISECONDS = 200;
const RETRY_MILLISECONDS = 3000;
/** @type {Record<string, (left: Entry, right: Entry) => number>} */
const COLUMNS = {
  name: (left, right) => compareKeys(left.key, right.key),
  size: (left, right) => (left.size ?? 0) - (right.size ?? 0),
  time: ({ modified: left = "" }, { modified: right = "" }) => Number(left > right) - Number(left < right),
};

/**
 * Returns a known order: a column, with a minus for descending.
 * @param {string} text
 */
export function orderOf(text) {
  return /^-?(name|size|time)$/.test(text) ? text : "name";
}

/**
 * Sends `change` when its entries or its state have changed.
 *
 * A folder is read again in a new pass. The entries of the last pass keep their places meanwhile, but each counts as
 * unchecked until the server has named it again.
 */
export class Scan extends EventTarget {
  /** @type {Entry[]} */
  entries = [];
  /** @type {"reading" | "paused" | "full" | "complete"} */
  state = "reading";
  /** @type {unknown} Why the last page could not be read. */
  error = null;
  /** The number of keys that this pass has read. */
  read = 0;
  /** @type {Entry | undefined} The last of them. */
  last;
  order = "name";
  /** @type {Map<string, Entry>} */
  #held = new Map();
  /** @type {Set<string>} The held ids that this pass has not reached. */
  #unread = new Set();
  /** @type {Map<string, "unasked" | "asked">} Those of them that `check` has not found either. */
  #unchecked = new Map();
  /** @type {import("./listing.js").Cursor | null} */
  #cursor = {};
  #goal;
  #running = new AbortController();
  #isChecking = false;
  #timer = 0;
  #sortMilliseconds = 0;

  /**
   * @param {import("./listing.js").Scope} scope without a delimiter for a search
   * @param {string} search
   */
  constructor(scope, search) {
    super();
    this.scope = scope;
    this.search = search;
    this.#goal = this.#step;
  }

  /** Whether further pages only add to the end of the list, except for folders. */
  get isBrowsing() {
    return !this.search && this.order === "name";
  }

  get #step() {
    return this.isBrowsing ? BROWSED_KEYS : KEYS_MAX;
  }

  /** @param {Entry} entry */
  has(entry) {
    return this.#held.has(idOf(entry));
  }

  /** @param {Entry} entry */
  isChecked(entry) {
    return this.#held.get(idOf(entry)) === entry && !this.#unchecked.has(idOf(entry));
  }

  /** @param {{key: string, versionId?: string}} entry */
  indexOf({ key, versionId }) {
    return this.entries.findIndex((own) => own.key === key && own.versionId === versionId);
  }

  /**
   * Reads the first page of a new pass. `resume` reads the others.
   * @param {string} order
   * @param {AbortSignal} signal
   */
  async begin(order, signal) {
    this.#setOrder(order);
    this.#rewind();
    await this.#readPage(signal);
    this.#publish();
  }

  async resume() {
    this.suspend();
    this.#running = new AbortController();
    const { signal } = this.#running;
    try {
      while (this.state === "reading") {
        await this.#readPage(signal);
        if (this.state !== "reading") this.#publish();
        else
          this.#timer ||= setTimeout(() => this.#showProgress(), SORT_PAUSE_MILLISECONDS + 4 * this.#sortMilliseconds);
      }
    } catch (error) {
      if (signal.aborted) return;
      this.error = error;
      if (isTransient(error)) setTimeout(() => signal.aborted || this.resume(), RETRY_MILLISECONDS);
      this.#publish();
    }
  }

  suspend() {
    this.#running.abort();
  }

  /** Reads the folder again, as far as before. */
  refresh() {
    this.#rewind();
    this.resume();
  }

  stop() {
    this.suspend();
    this.#goal = this.read;
    this.error = null;
    this.#settle();
    this.#publish();
  }

  /** Goes on after a pause. */
  readMore() {
    this.#goal = this.read + this.#step;
    this.#proceed();
  }

  /** @param {string} order */
  sortBy(order) {
    this.#setOrder(order);
    this.#proceed();
  }

  /**
   * Asks for unchecked entries ahead of the pass, so that the rows on the screen need not wait for it.
   * @param {Entry[]} entries
   */
  async check(entries) {
    const unasked = () => entries.filter((entry) => this.#unchecked.get(idOf(entry)) === "unasked");
    if (this.#isChecking || this.read === 0 || unasked().length === 0) return;
    const { signal } = this.#running;
    this.#isChecking = true;
    // After a failure the entry waits for the pass, which also reports the error.
    await mapFew(unasked(), (entry) => this.#checkFrom(entry, signal).catch(() => {}));
    this.#isChecking = false;
    this.#publish();
  }

  /**
   * @param {Entry} entry
   * @param {AbortSignal} signal
   */
  async #checkFrom(entry, signal) {
    if (this.#unchecked.get(idOf(entry)) !== "unasked") return;
    this.#unchecked.set(idOf(entry), "asked");
    const page = await readPage({ ...this.scope, from: entry.key, after: "" }, { "max-keys": CHECKED_KEYS }, signal);
    for (const found of this.#wanted(page.entries)) {
      if (this.#unchecked.delete(idOf(found))) this.#held.set(idOf(found), found);
    }
    const isPassed = !page.next || page.entries.some(({ key }) => compareKeys(key, entry.key) > 0);
    if (isPassed && this.#unchecked.has(idOf(entry))) this.#forget(idOf(entry));
  }

  /** @param {string} order */
  #setOrder(order) {
    if (!this.search && order !== this.order && order !== "name") this.#goal = Math.max(this.#goal, KEYS_MAX);
    this.order = order;
  }

  #proceed() {
    const wasReading = this.state === "reading";
    this.#settle();
    this.#publish();
    if (!wasReading) this.resume();
  }

  #rewind() {
    this.#unread = new Set(this.#held.keys());
    for (const id of this.#unread) this.#unchecked.set(id, "unasked");
    this.#cursor = {};
    this.read = 0;
    this.state = "reading";
  }

  /** @param {AbortSignal} signal */
  async #readPage(signal) {
    const left = (this.search ? this.#goal : Math.min(this.#goal, KEYS_MAX)) - this.read;
    const length = this.read > 0 && { "max-keys": Math.min(PAGE_KEYS, left) };
    const page = await readPage(this.scope, { ...this.#cursor, ...length }, signal);
    for (const entry of this.#wanted(page.entries)) {
      const id = idOf(entry);
      this.#held.set(id, entry);
      this.#unread.delete(id);
      this.#unchecked.delete(id);
    }
    this.read += page.entries.length;
    this.last = page.entries.at(-1) ?? this.last;
    this.#cursor = page.next;
    this.error = null;
    this.#settle();
  }

  #settle() {
    const taken = this.search ? this.#held.size - this.#unread.size : this.read;
    if (!this.#cursor) this.state = "complete";
    else if (taken >= KEYS_MAX) this.state = "full";
    else this.state = this.read < this.#goal ? "reading" : "paused";
    if (this.state !== "reading") for (const id of this.#unread) this.#forget(id);
  }

  /** @param {string} id */
  #forget(id) {
    this.#held.delete(id);
    this.#unread.delete(id);
    this.#unchecked.delete(id);
  }

  /** @param {Entry[]} listed */
  #wanted(listed) {
    const { prefix } = this.scope;
    if (this.search) return matches(listed, { folder: folderOf(prefix), search: this.search });
    return listed.filter((entry) => entry.key !== prefix || !marksFolder(entry));
  }

  /** A sort keeps its rows still until the end. Each page would replace them all, and nobody could click one. */
  #showProgress() {
    this.#timer = 0;
    if (this.search || this.isBrowsing || this.#unread.size > 0) this.#publish();
    else this.dispatchEvent(new Event("change"));
  }

  #publish() {
    clearTimeout(this.#timer);
    this.#timer = 0;
    const began = performance.now();
    this.entries = [...this.#held.values()].sort(comparing(this.order));
    this.#sortMilliseconds = performance.now() - began;
    this.dispatchEvent(new Event("change"));
  }
}

/**
 * Puts folders first. Equal entries go by name, and the versions of a key from the newest to the oldest.
 * @param {string} order
 * @returns {(left: Entry, right: Entry) => number}
 */
function comparing(order) {
  const sign = order.startsWith("-") ? -1 : 1;
  const compare = COLUMNS[order.replace("-", "")];
  return (left, right) =>
    Number(right.kind === "folder") - Number(left.kind === "folder") ||
    sign * compare(left, right) ||
    COLUMNS.name(left, right) ||
    Number(left.isOld) - Number(right.isOld) ||
    COLUMNS.time(right, left);
}

/**
 * Returns the objects, and the folders above them, whose own name holds the search. A search with a slash may begin in
 * the path: "2026/su" finds "trips/2026/summit.jpg".
 * @param {Entry[]} listed
 * @param {{folder: string, search: string}} asked
 */
function matches(listed, { folder, search }) {
  const sought = folded(search);
  const isMatch = (/** @type {string} */ key) => {
    const path = folded(key.slice(folder.length));
    return path.includes(sought, folderOf(path.slice(0, -1)).length - sought.length + 1);
  };
  /** @type {Entry[]} */
  const found = [];
  let previous = folder;
  for (const entry of listed) {
    const { key } = entry;
    for (let end = key.indexOf("/", folder.length) + 1; end > 0; end = key.indexOf("/", end) + 1) {
      const above = key.slice(0, end);
      if (!previous.startsWith(above) && isMatch(above)) found.push({ kind: "folder", key: above });
    }
    // Without a version, a key that ends with a slash has the id of its folder.
    if ((entry.versionId || !key.endsWith("/")) && isMatch(key)) found.push(entry);
    previous = key;
  }
  return found;
}

/**
 * Removes the differences of case, and those between the two ways to write "é". Lower case would keep "ς" from "σ".
 * @param {string} text
 */
function folded(text) {
  return text.normalize().toUpperCase();
}

/** @param {Entry} entry */
function marksFolder({ key, size, versionId }) {
  return key.endsWith("/") && size === 0 && !versionId;
}
