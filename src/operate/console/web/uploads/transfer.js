// Stores one file. Every write carries `If-None-Match: *` until the visitor has allowed replacing this very key.

import { isError, isTransient } from "../api/http.js";
import { s3 } from "../api/services.js";
import { checksumOf } from "./checksum.js";
import { Multipart, PART_BYTES_MIN, typeOf } from "./multipart.js";
import { put, withRetries } from "./requests.js";

/** @typedef {import("./requests.js").Run} Run */
/** @typedef {{size: number, modified: number, ageMilliseconds: number, checksum: string | null}} Existing */

/** A file up to this size is sent without a look at its key, which saves one of two requests. */
const UNCHECKED_BYTES_MAX = 256 * 1024;
const KEY_BYTES_MAX = 1024;

export class Transfer {
  mayReplace = false;
  /** Whether a write has got no clear answer, and so may have stored the file. */
  isInDoubt = false;
  /** @type {Existing | null} the object under the key, if the visitor may read it */
  existing = null;
  #hasLooked = false;

  /**
   * @param {import("./bookmarks.js").Target} target
   * @param {File} file
   */
  constructor(target, file) {
    this.target = target;
    this.file = file;
    this.multipart = file.size > PART_BYTES_MIN ? new Multipart(target, file) : null;
  }

  /**
   * Stores the file, or goes on with it.
   * @param {Run} run
   * @returns {Promise<"stored" | "conflict">}
   */
  async send(run) {
    if (new TextEncoder().encode(this.target.key).length > KEY_BYTES_MAX) {
      throw new Error("The name with its folders is longer than 1,024 bytes. Shorten it, or choose another folder.");
    }
    if (!this.#hasLooked && this.file.size > UNCHECKED_BYTES_MAX && (await this.#look(run))) return "conflict";
    /** @type {Record<string, string>} */
    const condition = this.mayReplace ? {} : { "if-none-match": "*" };
    const began = Date.now();
    try {
      await (this.multipart?.send(run, condition) ?? withRetries(run, () => this.#put(run, condition)));
      return "stored";
    } catch (error) {
      if (this.mayReplace || !isError(error, "PreconditionFailed")) throw error;
      const isFolder = this.target.key.endsWith("/");
      return isFolder || (await this.#isOwnObject(run, began)) ? "stored" : "conflict";
    }
  }

  /**
   * @param {Run} run
   * @param {Record<string, string>} condition
   */
  async #put(run, condition) {
    // Each attempt reads the file again, because a file that has changed makes a request fail like an outage.
    const checksum = await checksumOf(this.file, run.signal);
    const headers = { ...condition, "content-type": typeOf(this.file), "x-amz-checksum-crc32": checksum };
    await put(run, this.target, { body: this.file, headers }).catch((error) => {
      this.isInDoubt ||= run.signal.aborted || isTransient(error);
      throw error;
    });
  }

  /**
   * Returns whether the object under the key comes from a write of this file whose answer was lost.
   * @param {Run} run
   * @param {number} began
   */
  async #isOwnObject(run, began) {
    const found = await this.#look(run);
    if (this.multipart || found?.size !== this.file.size) return false;
    // Browsers and proxies also repeat a request without telling the page. HTTP dates count whole seconds.
    const isNew = found.ageMilliseconds <= Date.now() - began + 1000;
    return (this.isInDoubt || isNew) && found.checksum === (await checksumOf(this.file, run.signal));
  }

  /** @param {Run} run */
  async #look(run) {
    const options = { headers: { "x-amz-checksum-mode": "ENABLED" }, signal: run.signal };
    this.existing = await withRetries(run, () => s3("HEAD", this.target, options)).then(existingOf, (error) => {
      // 400 is the answer for an object with a customer's key. The condition of the write protects it too.
      if (isError(error, 400, 403, 404)) return null;
      throw error;
    });
    this.#hasLooked = true;
    return this.existing;
  }
}

/** @param {XMLHttpRequest} answer */
function existingOf(answer) {
  const [modified, now] = ["last-modified", "date"].map((name) => Date.parse(answer.getResponseHeader(name) ?? ""));
  const size = Number(answer.getResponseHeader("content-length"));
  return {
    size,
    modified,
    ageMilliseconds: now - modified,
    checksum: answer.getResponseHeader("x-amz-checksum-crc32"),
  };
}
