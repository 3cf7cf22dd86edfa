// The requests of all uploads: four at a time, and repeated after a transient error.

import { ApiError, isError, isTransient } from "../api/http.js";
import { s3 } from "../api/services.js";
import { sendSignedIn } from "../api/session.js";

/**
 * One run of an upload, from its start until it ends or is paused.
 * @typedef {object} Run
 * @property {AbortSignal} signal
 * @property {(change: number) => void} onBytes the change is negative if bytes must be sent again
 * @property {(error: unknown) => void} onDelay gets the reason for a retry, and `null` after the next success
 */

/** Leaves two of the browser's six connections to the pages. */
export const REQUESTS_MAX = 4;
/** Limits the attempts of a request that fails although the gateway is there. Attempts in an outage do not count. */
const ATTEMPTS_MAX = 5;
const PAUSE_SECONDS_MAX = 8;
/** Codes as well as statuses, because a slow completion reports its error with the status 200. */
const BUSY = [429, 503, "SlowDown", "ServiceUnavailable"];
const MISHAPS = [408, "InternalError", "BadDigest", "ConditionalRequestConflict", "OperationAborted"];

/** Counts every byte that leaves the browser, for the rate. */
export const traffic = { bytes: 0 };

let freePlaces = REQUESTS_MAX;
/** @type {((value?: unknown) => void)[]} */
const line = [];

/**
 * Runs `attempt` when one of the four places is free, and again until it succeeds or is refused.
 * @template Result
 * @param {Run} run
 * @param {() => Promise<Result>} attempt
 */
export async function withRetries({ signal, onDelay }, attempt) {
  for (let round = 0, failures = 0; ; round++) {
    try {
      const result = await inTurn(signal, attempt);
      onDelay(null);
      return result;
    } catch (error) {
      if (!isTransient(error) && !isError(error, ...BUSY, ...MISHAPS)) throw error;
      const isCut = isError(error, "GatewayAway") && (await inTurn(signal, () => isGatewayThere(signal)));
      const reason = isCut ? cutConnection() : error;
      if (!isError(reason, "GatewayAway", ...BUSY) && ++failures === ATTEMPTS_MAX) throw reason;
      onDelay(reason);
      await pause(Math.min(2 ** round, PAUSE_SECONDS_MAX), signal);
    }
  }
}

export function cutConnection() {
  return new ApiError({ status: 0, code: "ConnectionCut", message: "The connection was cut." });
}

/**
 * Sends an object or a part once, and reports its progress.
 * @param {Run} run
 * @param {import("../lib/route.js").Query} query
 * @param {{body: Blob, headers: import("../api/http.js").Options["headers"]}} content
 */
export async function put({ signal, onBytes }, query, content) {
  let reported = 0;
  const onProgress = (/** @type {number} */ sent) => {
    traffic.bytes += Math.max(sent - reported, 0);
    onBytes(sent - reported);
    reported = sent;
  };
  try {
    const answer = await s3("PUT", query, { ...content, signal, onProgress });
    onProgress(content.body.size);
    return answer;
  } catch (error) {
    onProgress(0);
    throw error;
  }
}

/**
 * @template Result
 * @param {AbortSignal} signal
 * @param {() => Promise<Result>} work
 */
async function inTurn(signal, work) {
  if (--freePlaces < 0) await new Promise((resolve) => line.push(resolve));
  try {
    signal.throwIfAborted();
    return await work();
  } finally {
    freePlaces++;
    line.shift()?.();
  }
}

/**
 * Tells an outage from a refusal that has arrived in the middle of a body. A browser can report both as a network
 * error. If the sign-in has ended, this waits for the next one.
 * @param {AbortSignal} signal
 */
function isGatewayThere(signal) {
  return sendSignedIn("GET", "api/session", { signal }).then(Boolean, () => false);
}

/**
 * @param {number} seconds
 * @param {AbortSignal} signal
 */
function pause(seconds, signal) {
  signal.throwIfAborted();
  return new Promise((resolve) => {
    const end = () => resolve(signal.removeEventListener("abort", end));
    signal.addEventListener("abort", end);
    setTimeout(end, seconds * 1000);
  });
}
