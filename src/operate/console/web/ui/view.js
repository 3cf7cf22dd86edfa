// A part of a page that loads its own data. It has the states loading, denied, failed and outdated, and it tries again
// by itself while a gateway or the metadata is away.

import { ApiError, isError, isTransient } from "../api/http.js";
import { fill, h, keepFocus } from "../lib/dom.js";
import { duration } from "../lib/format.js";
import { untilVisible } from "../lib/tasks.js";
import { button } from "./button.js";
import { messageOf, notice, problem } from "./notice.js";
import { keepPages } from "./table.js";

/**
 * @template Data
 * @typedef {object} Plan
 * @property {(signal: AbortSignal) => Promise<Data>} load
 * @property {(data: Data) => import("../lib/dom.js").Child} render
 * @property {number} [everySeconds] loads again after this pause, while the tab is visible
 * @property {(error: unknown) => import("../lib/dom.js").Child} [denied] replaces the usual message
 */

const RETRY_SECONDS = 3;
/** After this time without an answer, the view says that it is waiting. */
const PATIENCE_SECONDS = 5;

/**
 * @template Data
 * @param {Plan<Data>} plan
 */
export function view(plan) {
  return new View(plan);
}

export class View extends HTMLElement {
  #plan;
  #state = h("div", { class: "stack" });
  #content = h("div", { class: "stack view-content" });
  #running = new AbortController();
  /** The time of the shown data, or 0 if there is none. */
  #loaded = 0;
  #shownData = "";

  /** @param {Plan<any>} plan */
  constructor(plan) {
    super();
    this.#plan = plan;
  }

  connectedCallback() {
    this.tabIndex = -1;
    fill(this, fill(this.#state, h("p", { class: "loading", role: "status" }, "Loading…")), this.#content);
    this.reload();
  }

  disconnectedCallback() {
    this.#running.abort();
  }

  /** Loads the data again. The old data stays until then. */
  async reload() {
    if (!this.isConnected) return;
    this.#running.abort();
    this.#running = new AbortController();
    const { signal } = this.#running;
    const warn = () => signal.aborted || this.#say("The gateway or the metadata is slow to answer.");
    const patience = setTimeout(warn, PATIENCE_SECONDS * 1000);
    let pause = this.#plan.everySeconds;
    try {
      const data = await this.#plan.load(signal);
      if (!signal.aborted) this.#show(data);
    } catch (error) {
      if (!signal.aborted) this.#fail(error);
      pause = isTransient(error) ? RETRY_SECONDS : undefined;
    }
    clearTimeout(patience);
    if (pause) setTimeout(() => untilVisible().then(() => void (signal.aborted || this.reload())), pause * 1000);
  }

  /** @param {unknown} data */
  #show(data) {
    const restoreFocus = keepFocus();
    const next = h("div", {}, this.#plan.render(data));
    keepPages(this.#content, next);
    // Unchanged figures leave the selection and a screen reader's place alone.
    const shownData = this.#plan.everySeconds ? next.outerHTML : "";
    if (!this.#loaded || !shownData || shownData !== this.#shownData) {
      const wasOpen = [...this.#content.querySelectorAll("details")].map((details) => details.open);
      for (const [index, details] of next.querySelectorAll("details").entries()) details.open ||= wasOpen[index];
      fill(this.#content, [...next.childNodes]);
    }
    [this.#loaded, this.#shownData] = [Date.now(), shownData];
    fill(this.#state);
    this.classList.remove("outdated");
    restoreFocus();
  }

  /** @param {unknown} error */
  #fail(error) {
    if (error instanceof TypeError) reportError(error);
    if (isTransient(error)) {
      this.#say(messageOf(error), error instanceof ApiError ? error.requestId : null);
      return;
    }
    const restoreFocus = keepFocus();
    const again = !isError(error, 403, 404) && button("Try again", () => this.reload(), { icon: "refresh" });
    fill(this.#state, (isError(error, 403) && this.#plan.denied?.(error)) || [problem(error), h("div", {}, again)]);
    fill(this.#content);
    this.#loaded = 0;
    restoreFocus();
  }

  /**
   * Says why the view waits, and how old its figures are.
   * @param {string} reason
   * @param {string | null} [requestId]
   */
  #say(reason, requestId) {
    const age = h("span");
    const tick = () => {
      if (!age.isConnected || !this.#loaded) return;
      fill(age, `The figures below are ${duration((Date.now() - this.#loaded) / 1000)} old. `);
      setTimeout(tick, 1000);
    };
    // A screen reader hears of the outage once, and not at each attempt.
    const headline = h("strong", { role: !this.classList.contains("outdated") && "alert" }, reason);
    const id = requestId && h("p", { class: "hint" }, `Request id ${requestId}`);
    fill(this.#state, notice("warning", headline, h("p", {}, age, "The console keeps trying."), id));
    this.classList.add("outdated");
    tick();
  }
}

customElements.define("cairn-view", View);
