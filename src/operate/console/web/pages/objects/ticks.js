// The ticked entries of a list, and the range that Shift stretches.

import { parentOf } from "./keys.js";
import { idOf } from "./listing.js";

/** @typedef {import("./listing.js").Entry} Entry */

export class Ticks {
  /** @type {Map<string, Entry>} Each entry is as the visitor has seen it, so an action can refuse a changed object. */
  #selected = new Map();
  /** @type {{start: Entry, end: Entry, isOn: boolean, changed: Entry[]} | null} The range that Shift stretches. */
  #range = null;
  #scan;
  #onChange;

  /**
   * @param {import("./scan.js").Scan} scan
   * @param {() => void} onChange
   */
  constructor(scan, onChange) {
    this.#scan = scan;
    this.#onChange = onChange;
  }

  get size() {
    return this.#selected.size;
  }

  /** @param {string} id */
  has(id) {
    return this.#selected.has(id);
  }

  /** Returns the entries to act on. A search can find a folder and its objects, which then count only once. */
  chosen() {
    const isCovered = (/** @type {string} */ key) => {
      for (let above = parentOf(key); above; above = parentOf(above)) if (this.has(idOf({ key: above }))) return true;
      return false;
    };
    const entries = [...this.#selected.values()];
    return this.#scan.search ? entries.filter(({ key, versionId }) => versionId || !isCovered(key)) : entries;
  }

  /** @param {Entry} entry */
  toggle(entry) {
    this.#range = { start: entry, end: entry, isOn: !this.has(idOf(entry)), changed: [] };
    this.#set([entry], this.#range.isOn);
    this.#onChange();
  }

  /**
   * Stretches the last range to an entry. With `from`, a range that ends elsewhere gives way to a new one.
   * @param {{from?: Entry, to: Entry}} step
   */
  extend({ from, to }) {
    const last = this.#range;
    const goesOn = last && this.#scan.has(last.start) && (!from || idOf(from) === idOf(last.end));
    const { start, isOn, changed } = goesOn ? last : { start: from ?? to, isOn: true, changed: [] };
    this.#set(changed, !isOn);
    const ends = [this.#scan.indexOf(start), this.#scan.indexOf(to)];
    const entries = this.#scan.entries.slice(Math.min(...ends), Math.max(...ends) + 1);
    this.#range = { start, end: to, isOn, changed: entries.filter((entry) => this.has(idOf(entry)) !== isOn) };
    this.#set(this.#range.changed, isOn);
    this.#onChange();
  }

  /** @param {boolean} isOn */
  setAll(isOn) {
    this.#range = null;
    if (isOn) this.#set(this.#scan.entries, true);
    else this.#selected.clear();
    this.#onChange();
  }

  /** Drops the entries that have left the list. */
  prune() {
    for (const [id, entry] of this.#selected) if (!this.#scan.has(entry)) this.#selected.delete(id);
  }

  /**
   * @param {Entry[]} entries
   * @param {boolean} isOn
   */
  #set(entries, isOn) {
    for (const entry of entries) isOn ? this.#selected.set(idOf(entry), entry) : this.#selected.delete(idOf(entry));
  }
}
