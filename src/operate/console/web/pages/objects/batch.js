// Work on many objects, in a dialog that shows its progress, can stop it, and lists each refusal.

import { ApiError, isTransient } from "../../api/http.js";
import { fill, h } from "../../lib/dom.js";
import { count } from "../../lib/format.js";
import { mapFew, sleep } from "../../lib/tasks.js";
import { button } from "../../ui/button.js";
import { showDialog } from "../../ui/dialog.js";
import { messageOf, notice, problem, toast } from "../../ui/notice.js";
import { table } from "../../ui/table.js";
import { readPage } from "./listing.js";

/** @typedef {{key: string, versionId?: string, reason: string, requestId?: string | null}} Refusal */

/** Later refusals are only counted. */
const REFUSALS_MAX = 10_000;
const RETRY_MILLISECONDS = 2000;

export class Batch {
  #verb;
  #done = 0;
  #refused = 0;
  /** @type {Refusal[]} */
  #refusals = [];
  /** What the visitor must know about the finished items. */
  #afterword = "";
  #stop = new AbortController();
  #progress = h("p", { class: "loading", role: "status" });
  #remark = h("div");

  /** @param {string} verb such as "Deleted" */
  constructor(verb) {
    this.#verb = verb;
    this.noteDone(0);
  }

  /**
   * Resolves when the dialog has closed, to whether everything was done.
   * @param {string} title
   * @param {(batch: Batch) => Promise<void>} work
   */
  async run(title, work) {
    const stop = () => {
      this.#stop.abort();
      fill(this.#remark, "Stopping after the running requests…");
    };
    const body = h("div", { class: "stack" }, this.#progress, this.#remark, h("div", {}, button("Stop", stop)));
    const dialog = showDialog({ title }, body);
    dialog.addEventListener("close", stop);
    const warn = (/** @type {Event} */ event) => event.preventDefault();
    addEventListener("beforeunload", warn);
    const failure = await work(this).catch((error) =>
      error === this.#stop.signal.reason ? notice("info", "Stopped. The rest is unchanged.") : problem(error),
    );
    removeEventListener("beforeunload", warn);
    dialog.close();
    if (failure || this.#refused) await this.#report(failure ?? null);
    else toast(this.#afterword ? `${this.#summary}. ${this.#afterword}` : this.#summary);
    return !failure && !this.#refused;
  }

  /** @param {number} items */
  noteDone(items) {
    this.#done += items;
    fill(this.#progress, this.#summary);
  }

  /** @param {Refusal} refusal */
  noteRefusal(refusal) {
    if (this.#refused++ < REFUSALS_MAX) this.#refusals.push(refusal);
    this.noteDone(0);
  }

  /** @param {string} text is shown at the end */
  noteRemark(text) {
    this.#afterword = text;
  }

  /** Ends the work between two requests. Running requests finish, so that the counts are true. */
  throwIfStopped() {
    this.#stop.signal.throwIfAborted();
  }

  /**
   * Works on each entry, four at a time. A refusal is noted. An outage ends the work, after all four have finished.
   * @template {{key: string, versionId?: string}} Item
   * @param {Item[]} entries
   * @param {(entry: Item) => Promise<unknown>} work
   */
  async each(entries, work) {
    /** @type {unknown} */
    let outage;
    await mapFew(entries, async (entry) => {
      if (outage || this.#stop.signal.aborted) return;
      try {
        await work(entry);
        this.noteDone(1);
      } catch (error) {
        const requestId = error instanceof ApiError ? error.requestId : null;
        if (isTransient(error) || error === this.#stop.signal.reason) outage = error;
        else this.noteRefusal({ ...entry, reason: messageOf(error), requestId });
      }
    });
    if (outage) throw outage;
    if (entries.length > 0) this.throwIfStopped();
  }

  /**
   * Repeats a request until an outage is over.
   * @template Answer
   * @param {() => Promise<Answer>} request
   */
  async persist(request) {
    for (;;) {
      this.throwIfStopped();
      try {
        return await request().finally(() => fill(this.#remark));
      } catch (error) {
        if (!isTransient(error)) throw error;
        fill(this.#remark, problem(error, "The console keeps trying."));
        await sleep(RETRY_MILLISECONDS);
      }
    }
  }

  /** @param {import("./listing.js").Scope} scope */
  async *pages(scope) {
    /** @type {import("./listing.js").Cursor} */
    let cursor = {};
    for (;;) {
      const { entries, next } = await this.persist(() => readPage(scope, cursor));
      yield entries;
      if (!next) return;
      cursor = next;
    }
  }

  get #summary() {
    return `${this.#verb} ${count(this.#done, "item")}${this.#refused ? `, ${count(this.#refused)} refused` : ""}`;
  }

  /** @param {HTMLElement | null} failure */
  #report(failure) {
    const hint = (/** @type {string} */ text) => h("p", { class: "hint" }, text);
    const cell = (/** @type {Refusal} */ { key, versionId, reason, requestId }) => [
      h("strong", { class: "name" }, key),
      versionId && hint(`Version ${versionId}`),
      h("p", {}, reason),
      requestId && hint(`Request id ${requestId}`),
    ];
    const refusals = table("Refusals", this.#refusals, [{ title: "Key and reason", cell }]);
    const dialog = showDialog(
      { title: this.#summary, wide: this.#refused > 0 },
      failure ?? h("p", {}, "Remove the causes below, or ask an administrator. Then try again."),
      this.#afterword && hint(this.#afterword),
      this.#refused > REFUSALS_MAX && hint(`These are the first ${count(REFUSALS_MAX)} refusals.`),
      this.#refused > 0 &&
        h("div", { class: "refusals", tabindex: 0, role: "group", "aria-label": "Report" }, refusals),
      h(
        "div",
        {},
        button("Done", () => dialog.close()),
      ),
    );
    return new Promise((resolve) => dialog.addEventListener("close", resolve));
  }
}
