// Loads the size and the exposure of each listed bucket once its row is on the screen.

import { s3 } from "../../api/services.js";
import { fill, h } from "../../lib/dom.js";
import { count, size } from "../../lib/format.js";
import { sleep, untilVisible } from "../../lib/tasks.js";
import { exposureMark, readExposure, unlessTransient } from "./exposure.js";

/** @typedef {Record<"access" | "objects" | "bytes", HTMLElement>} Cells */

/** Leaves half of the browser's six connections to uploads and clicks. */
const REQUESTS_AT_ONCE = 3;
const RETRY_MILLISECONDS = 3000;

export class Figures {
  /** @type {Map<string, Cells>} */
  #cells = new Map();
  /** The buckets on the screen that still need their figures. @type {Set<string>} */
  #waiting = new Set();
  #running = 0;
  #signal;
  #observer = new IntersectionObserver((entries) => {
    for (const { target, isIntersecting } of entries) {
      this.#waiting[isIntersecting ? "add" : "delete"](target.getAttribute("data-bucket") ?? "");
    }
    while (this.#waiting.size > 0 && this.#running < REQUESTS_AT_ONCE) this.#work();
  });

  /** @param {AbortSignal} signal ends all loading */
  constructor(signal) {
    this.#signal = signal;
    signal.addEventListener("abort", () => {
      this.#observer.disconnect();
      this.#waiting.clear();
    });
  }

  /**
   * Returns the same elements each time, so that filtering loads nothing twice.
   * @param {string} bucket
   */
  cellsOf(bucket) {
    let cells = this.#cells.get(bucket);
    if (!cells) {
      const pending = () => h("span", { "data-bucket": bucket }, "…");
      cells = { access: pending(), objects: pending(), bytes: pending() };
      this.#cells.set(bucket, cells);
      this.#observer.observe(cells.access);
    }
    return cells;
  }

  async #work() {
    this.#running++;
    for (const bucket of this.#waiting) {
      const cells = this.cellsOf(bucket);
      this.#waiting.delete(bucket);
      this.#observer.unobserve(cells.access);
      try {
        const options = { headers: { "cairn-usage": "true" }, signal: this.#signal };
        const usage = await s3("HEAD", { bucket }, options).catch(unlessTransient);
        show(cells, await readExposure(bucket, this.#signal), usage);
      } catch {
        show(cells, "unknown");
        this.#retry(cells);
      }
    }
    this.#running--;
  }

  /** @param {Cells} cells */
  async #retry(cells) {
    await sleep(RETRY_MILLISECONDS).then(untilVisible);
    if (!this.#signal.aborted) this.#observer.observe(cells.access);
  }
}

/**
 * @param {Cells} cells
 * @param {import("./exposure.js").Exposure} exposure
 * @param {XMLHttpRequest} [usage]
 */
function show(cells, exposure, usage) {
  const [objects, versions, bytes, partBytes] = ["objects", "versions", "bytes", "part-bytes"].map((name) => {
    const figure = usage?.getResponseHeader(`x-cairn-${name}`);
    return figure ? Number(figure) : null;
  });
  fill(cells.access, exposureMark(exposure));
  fill(cells.objects, count(objects)).title = count(versions, "version");
  showSize(cells.bytes, bytes === null ? null : bytes + (partBytes ?? 0), partBytes);
}

/**
 * Shows a size as the quota counts it, and the part of it that no listing shows.
 * @type {(cell: HTMLElement, bytes: number | null, unfinishedBytes: number | null) => HTMLElement}
 */
export function showSize(cell, bytes, unfinishedBytes) {
  cell.title = count(bytes, "byte");
  const hint = unfinishedBytes ? h("div", { class: "hint" }, `${size(unfinishedBytes)} unfinished`) : null;
  return fill(cell, size(bytes), hint);
}
