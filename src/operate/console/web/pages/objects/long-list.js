// A table or grid that has only the rows near the screen in the document. A tile of the grid is a row too.

import { byId, fill, h } from "../../lib/dom.js";

/** @typedef {import("./listing.js").Entry} Entry */
/** @typedef {import("./visits.js").Spot} Spot */
/**
 * @typedef {object} Parts
 * @property {HTMLElement} titles
 * @property {(entry: Entry) => HTMLElement} row
 * @property {() => void} onChange may change the height of everything above the rows
 * @property {(step: {from: Entry, to: Entry}) => void} onExtend Shift and an arrow key
 */

/** Entries above and below the screen, into which Tab and screen readers can move. */
const SPARE_ENTRIES = 25;
const DRAWN_ENTRIES_MAX = 250;
const READ_AHEAD_ENTRIES = 100;
/** 100,000 entries in two columns stay below the 17 million pixels at which Firefox ends an element. */
const GRID_COLUMNS_MIN = 2;
const TILE_REMS = 10;

export class LongList extends HTMLElement {
  #scan;
  #place;
  #parts;
  #body = h("div", { role: "rowgroup", class: "entries", onkeydown: (event) => this.#moveFocus(event) });
  #table;
  /** @type {Map<string, {row: HTMLElement, index: number, entry: Entry}>} */
  #shown = new Map();
  #connection = new AbortController();
  #columns = 1;
  #rowHeight = 1;
  /** @type {import("./visits.js").Place["focus"]} The row that gets the focus as soon as it is drawn. */
  #goal;

  /**
   * @param {import("./visits.js").Visit} visit
   * @param {Parts} parts
   */
  constructor({ scan, place }, parts) {
    super();
    this.#scan = scan;
    this.#place = place;
    this.#parts = parts;
    this.#table = h("div", { role: "table", "aria-label": "Objects" }, parts.titles, this.#body);
  }

  connectedCallback() {
    const { signal } = this.#connection;
    byId("page").addEventListener("scroll", () => this.#update(), { signal });
    addEventListener("resize", () => this.#layOut(), { signal });
    this.#scan.addEventListener("change", () => this.#layOut(), { signal });
    addEventListener("focusin", () => this.#noteFocus(), { signal });
    fill(this, this.#table);
    if (!document.activeElement?.closest("a, button, input, select")) this.#goal = this.#place.focus;
    this.#scan.resume();
    this.#layOut(this.#place.scrollTop);
  }

  disconnectedCallback() {
    this.#connection.abort();
    this.#scan.suspend();
  }

  /** Aborts when the list leaves the page. */
  get signal() {
    return this.#connection.signal;
  }

  /** Draws all rows anew, after a change of the view. */
  redraw() {
    this.#shown.clear();
    fill(this.#body);
    this.#layOut();
  }

  /** @param {string} order */
  sortBy(order) {
    this.#place.anchor = undefined;
    this.#shown.clear();
    fill(this.#body);
    this.#scan.sortBy(order);
  }

  /** The pixels from the top of the scrolled page to the first row. */
  get #start() {
    const page = byId("page");
    return this.#body.getBoundingClientRect().top - page.getBoundingClientRect().top + page.scrollTop;
  }

  /** @param {number} index */
  #yOf(index) {
    return this.#start + Math.floor(index / this.#columns) * this.#rowHeight;
  }

  /** @param {Spot} spot */
  #indexOf({ entry, index }) {
    const found = this.#scan.indexOf(entry);
    return found < 0 ? Math.min(index, this.#scan.entries.length - 1) : found;
  }

  /** Takes new entries or a new size, and scrolls so that the uppermost entry stays where it is. */
  #layOut(scrollTop = byId("page").scrollTop) {
    const { entries, state } = this.#scan;
    const { anchor } = this.#place;
    this.#table.hidden = entries.length === 0;
    this.#table.ariaRowCount = String(state === "complete" ? entries.length + 1 : -1);
    this.#parts.onChange();
    const rem = Number.parseFloat(getComputedStyle(document.documentElement).fontSize);
    const tiles = Math.max(GRID_COLUMNS_MIN, Math.floor(this.clientWidth / (TILE_REMS * rem)));
    this.#columns = this.classList.contains("grid") ? tiles : 1;
    this.#rowHeight = rem * Number.parseFloat(getComputedStyle(this.#body).getPropertyValue("--entry-height"));
    this.#body.style.setProperty("--columns", String(this.#columns));
    this.#body.style.setProperty("--rows", String(Math.ceil(entries.length / this.#columns)));
    const top = scrollTop + (anchor ? this.#yOf(this.#indexOf(anchor)) - anchor.y : 0);
    if (Math.abs(top - byId("page").scrollTop) >= 1) byId("page").scrollTo(0, top);
    if (this.#goal) this.#goal.index = this.#indexOf(this.#goal);
    this.#update();
  }

  #update() {
    if (!this.isConnected) return;
    const { entries } = this.#scan;
    const { scrollTop } = byId("page");
    const top = entries.length ? Math.floor((scrollTop - this.#start) / this.#rowHeight) * this.#columns : -1;
    this.#place.scrollTop = scrollTop;
    this.#place.anchor = entries[top] && { entry: entries[top], index: top, y: this.#yOf(top) };
    const first = Math.max(0, top - SPARE_ENTRIES);
    const screen = (Math.ceil(innerHeight / this.#rowHeight) + 1) * this.#columns;
    const end = first + Math.min(DRAWN_ENTRIES_MAX, screen + 2 * SPARE_ENTRIES);
    this.#draw({ first, end });
    this.#focusGoal();
    const isNearEnd = end + READ_AHEAD_ENTRIES > this.#scan.entries.length;
    if (isNearEnd && this.#scan.state === "paused" && this.#scan.isBrowsing) this.#scan.readMore();
  }

  /** @param {{first: number, end: number}} range */
  #draw({ first, end }) {
    const before = this.#shown;
    const focused = this.#focused();
    const indexes = new Set(Array.from({ length: end - first }, (_, step) => first + step));
    if (focused) indexes.add(this.#indexOf(focused));
    if (this.#goal) indexes.add(this.#goal.index);
    /** @type {Entry[]} */
    const unchecked = [];
    this.#shown = new Map();
    for (const index of [...indexes].sort((left, right) => left - right)) {
      const entry = this.#scan.entries[index];
      if (!entry) continue;
      const look = JSON.stringify(entry);
      const isChecked = this.#scan.isChecked(entry);
      if (!isChecked) unchecked.push(entry);
      // An unchecked entry may be deleted, so it gets no new row.
      const row = before.get(look)?.row ?? (isChecked && this.#parts.row(entry));
      if (!row) continue;
      row.ariaRowIndex = String(index + 2);
      row.style.setProperty("--row", String(Math.floor(index / this.#columns)));
      row.style.setProperty("--column", String(index % this.#columns));
      this.#shown.set(look, { row, index, entry });
    }
    // A row that stays is never moved in the document, because it would lose the focus.
    for (const [look, { row }] of before) if (!this.#shown.has(look)) row.remove();
    for (const [at, { row }] of [...this.#shown.values()].entries()) {
      if (!row.isConnected) this.#body.insertBefore(row, this.#body.children[at] ?? null);
    }
    if (focused && !focused.row.isConnected) {
      const goal = this.#goal ?? { entry: focused.entry, index: this.#indexOf(focused), control: "a" };
      byId("page").focus({ preventScroll: true });
      this.#goal = goal;
    }
    this.#scan.check(unchecked);
  }

  #focused() {
    return [...this.#shown.values()].find(({ row }) => row.contains(document.activeElement));
  }

  #noteFocus() {
    const focused = this.#focused();
    const control = document.activeElement instanceof HTMLInputElement ? "input" : "a";
    if (focused) this.#place.focus = { entry: focused.entry, index: focused.index, control };
    this.#goal = undefined;
  }

  /** @param {KeyboardEvent} event */
  #moveFocus(event) {
    const { entries } = this.#scan;
    const line = this.#columns;
    const screen = Math.max(1, Math.floor(byId("page").clientHeight / this.#rowHeight) - 2) * line;
    const sideways = line > 1 && { ArrowRight: 1, ArrowLeft: -1 };
    const steps = { ArrowDown: line, ArrowUp: -line, PageDown: screen, PageUp: -screen, ...sideways };
    /** @type {number | undefined} */
    const step = { ...steps, End: Infinity, Home: -Infinity }[event.key];
    const from = this.#goal ?? this.#focused();
    if (!step || !from || event.altKey || event.metaKey) return;
    event.preventDefault();
    const index = Math.max(0, Math.min(from.index + step, entries.length - 1));
    const control = event.target instanceof HTMLInputElement ? "input" : "a";
    if (event.shiftKey) this.#parts.onExtend({ from: entries[from.index], to: entries[index] });
    this.#goal = { entry: entries[index], index, control, mustShow: true };
    this.#update();
  }

  #focusGoal() {
    const goal = this.#goal;
    const found = goal && [...this.#shown.values()].find(({ index }) => index === goal.index);
    if (!found) return;
    this.#goal = undefined;
    /** @type {HTMLElement} */ (found.row.querySelector(goal.control)).focus({ preventScroll: true });
    if (goal.mustShow) found.row.scrollIntoView({ block: "nearest" });
    queueMicrotask(() => this.#update());
  }
}

customElements.define("cairn-long-list", LongList);
