// A table that has only the rows near the screen in the document, and reads further pages as `main` scrolls.

import { isTransient } from "../../api/http.js";
import { byId, fill, h } from "../../lib/dom.js";
import { button } from "../../ui/button.js";
import { problem } from "../../ui/notice.js";
import { uploads } from "../../uploads/queue.js";
import { idOf } from "./listing.js";

/** @typedef {import("./listing.js").Entry} Entry */
/** @typedef {import("../../lib/dom.js").Child} Child */
/** @typedef {{titles: Child, cells: (entry: Entry) => Child, onRead: () => void}} Parts */

/** Rows above and below the screen, into which Tab and screen readers can move. */
const SPARE_ROWS = 25;
const ROWS_MAX = 250;
const READ_AHEAD_ROWS = 100;
/** The scroll bar spans at most twice as many rows. Firefox ends an element at 17 million pixels, Chromium at 33. */
const SCROLLED_ROWS = 40_000;
const REFRESH_MILLISECONDS = 1000;
const RETRY_MILLISECONDS = 3000;

export class LongList extends HTMLElement {
  #parts;
  /** As high as every other row. */
  #titles = h("div", { role: "row", class: "entry titles", "aria-rowindex": 1 });
  #body = h("div", { role: "rowgroup", class: "entries", onkeydown: (event) => this.#moveFocus(event) });
  #table = h("div", { role: "table", "aria-label": "Objects" }, this.#titles, this.#body);
  #foot = h("div", { class: "list-foot stack" });
  /** @type {Map<string, {row: HTMLElement, index: number, entry: Entry}>} */
  #shown = new Map();
  #connection = new AbortController();
  /** @type {"idle" | "reading" | "failed"} */
  #state = "idle";
  #isStale = false;
  #refreshTimer = 0;
  /** @type {{index: number, control: string} | null} The row to which a key has led, until it has the focus. */
  #goal = null;

  /**
   * @param {import("./listing.js").Listing} listing
   * @param {Parts} parts
   */
  constructor(listing, parts) {
    super();
    this.listing = listing;
    this.#parts = parts;
    fill(this.#titles, parts.titles);
  }

  connectedCallback() {
    const { signal } = this.#connection;
    byId("page").addEventListener("scroll", () => this.#update(), { signal });
    addEventListener("resize", () => this.#update(), { signal });
    uploads.addEventListener("stored", (event) => this.#noteUpload(/** @type {CustomEvent} */ (event)), { signal });
    fill(this, this.#table, this.#foot);
    this.#adopt(this.listing);
    this.#update();
  }

  disconnectedCallback() {
    this.#connection.abort();
  }

  /** Reads the shown rows again. They keep their place on the screen, and the focus. */
  refresh() {
    this.#isStale = true;
    if (this.#state === "failed") this.#state = "idle";
    this.#update();
  }

  /** @param {CustomEvent<{bucket: string, key: string}>} event */
  #noteUpload({ detail }) {
    const { bucket, prefix } = this.listing.scope;
    if (detail.bucket !== bucket || !detail.key.startsWith(prefix)) return;
    this.#refreshTimer ||= setTimeout(() => {
      this.#refreshTimer = 0;
      this.refresh();
    }, REFRESH_MILLISECONDS);
  }

  get #rowHeight() {
    return Number.parseFloat(getComputedStyle(this.#titles).height);
  }

  /** The index of the first row that the scroll bar reaches. It falls again when the visitor scrolls back. */
  get #base() {
    return Math.max(0, Math.floor(this.listing.length / SCROLLED_ROWS) - 1) * SCROLLED_ROWS;
  }

  /** The index at the upper edge of `main`, with a fraction. It is negative while the page's head is in sight. */
  get #top() {
    const above = byId("page").getBoundingClientRect().top - this.#body.getBoundingClientRect().top;
    return this.#base + above / this.#rowHeight;
  }

  #update() {
    if (!this.isConnected) return;
    const top = this.#goal?.index ?? (this.listing.length && Math.floor(this.#top));
    const first = Math.max(0, top - SPARE_ROWS);
    const end = first + Math.min(ROWS_MAX, Math.ceil(innerHeight / this.#rowHeight) + 2 * SPARE_ROWS);
    this.#draw({ first, end });
    const wanted = { first, end: end + READ_AHEAD_ROWS, anew: this.#isStale };
    if (this.#state === "idle" && (wanted.anew || !this.listing.holds(wanted))) this.#read(wanted);
  }

  /** @param {{first: number, end: number, anew: boolean}} range */
  async #read(range) {
    [this.#state, this.#isStale] = ["reading", false];
    if (!range.anew) fill(this.#foot, h("p", { class: "loading" }, "Loading…"));
    try {
      this.#adopt(await this.listing.covering(range, this.#connection.signal));
    } catch (error) {
      this.#fail(error);
      return;
    }
    this.#state = "idle";
    fill(this.#foot);
    this.#update();
  }

  /** @param {unknown} error */
  #fail(error) {
    [this.#state, this.#goal] = ["failed", null];
    const again = () => this.refresh();
    if (isTransient(error)) {
      fill(this.#foot, problem(error, "The list may be incomplete or outdated. The console keeps trying."));
      setTimeout(again, RETRY_MILLISECONDS);
    } else {
      fill(this.#foot, problem(error), h("div", {}, button("Try again", again, { icon: "refresh" })));
    }
  }

  /**
   * Takes a newer listing, and scrolls so that the uppermost entry stays where it is.
   * @param {import("./listing.js").Listing} listing
   */
  #adopt(listing) {
    const top = this.listing.length && this.#top;
    const anchor = this.listing.at(Math.floor(top));
    const found = anchor ? listing.entries.findIndex((entry) => idOf(entry) === idOf(anchor)) : -1;
    this.listing = listing;
    this.#table.hidden = listing.length === 0;
    this.#table.ariaRowCount = String(listing.isComplete ? listing.length + 1 : -1);
    this.#body.style.setProperty("--rows", String(listing.length - this.#base));
    const shift = ((found < 0 ? top : listing.offset + found + (top % 1)) - this.#top) * this.#rowHeight;
    if (top > 0 && Math.abs(shift) >= 1) byId("page").scrollBy(0, shift);
    this.#parts.onRead();
  }

  /** @param {{first: number, end: number}} range */
  #draw({ first, end }) {
    const [before, focused] = [this.#shown, this.#focused()];
    const indexes = new Set(Array.from({ length: end - first }, (_, step) => first + step));
    if (focused) indexes.add(focused.index);
    this.#shown = new Map();
    for (const index of [...indexes].sort((left, right) => left - right)) {
      const entry = this.listing.at(index);
      if (!entry) continue;
      const look = JSON.stringify(entry);
      const row = before.get(look)?.row ?? h("div", { role: "row", class: "entry" }, this.#parts.cells(entry));
      row.ariaRowIndex = String(index + 2);
      row.style.setProperty("--row", String(index - this.#base));
      this.#shown.set(look, { row, index, entry });
    }
    // A row that stays is never moved in the document, because it would lose the focus.
    for (const [look, { row }] of before) if (!this.#shown.has(look)) row.remove();
    for (const [at, { row }] of [...this.#shown.values()].entries()) {
      if (!row.isConnected) this.#body.insertBefore(row, this.#body.children[at] ?? null);
    }
    if (focused && !focused.row.isConnected) {
      const twin = [...this.#shown.values()].find(({ entry }) => idOf(entry) === idOf(focused.entry));
      (twin?.row.querySelector("a") ?? byId("page")).focus({ preventScroll: true });
    }
    this.#focusGoal();
  }

  #focused() {
    return [...this.#shown.values()].find(({ row }) => row.contains(document.activeElement));
  }

  /** @param {KeyboardEvent} event */
  #moveFocus(event) {
    const screen = Math.floor(byId("page").clientHeight / this.#rowHeight) - 2;
    const steps = { ArrowDown: 1, ArrowUp: -1, PageDown: screen, PageUp: -screen, End: Infinity, Home: -Infinity };
    const [step, from] = [steps[/** @type {keyof typeof steps} */ (event.key)], this.#goal ?? this.#focused()];
    if (!step || !from || event.altKey) return;
    event.preventDefault();
    const index = Math.max(0, Math.min(from.index + step, this.listing.length - 1));
    this.#goal = { index, control: event.target instanceof HTMLInputElement ? "input" : "a" };
    this.#update();
  }

  #focusGoal() {
    if (!this.#goal) return;
    const { index, control } = this.#goal;
    const row = [...this.#shown.values()].find((shown) => shown.index === index)?.row;
    if (row || index >= this.listing.length || this.#state === "failed") this.#goal = null;
    if (!row) return;
    /** @type {HTMLElement} */ (row.querySelector(control)).focus({ preventScroll: true });
    row.scrollIntoView({ block: "nearest" });
    queueMicrotask(() => this.#update());
  }
}

customElements.define("cairn-long-list", LongList);
