// Reads the headers and the first bytes of one object.

import { isError } from "../../api/http.js";
import { s3 } from "../../api/services.js";

/** @typedef {{bucket: string, key: string, versionId?: string}} Place without an id, the current version */
/** @typedef {Record<string, string | undefined>} Head headers by their names in lower case */

export const CHANGED = "Somebody has changed this object meanwhile. Reload the page to see it.";

/**
 * @param {Place} place
 * @param {import("../../api/http.js").Options} [options]
 * @returns {Promise<Head>}
 */
export async function readHead(place, options) {
  const answer = await s3("HEAD", place, options).catch(async (error) => {
    // Only the answer to a GET says why.
    if (isError(error, 400, 403, 404)) await readStart(place, 1, options?.signal);
    throw error;
  });
  const lines = [...answer.getAllResponseHeaders().matchAll(/^([^:\r\n]+): (.*)$/gm)];
  return Object.fromEntries(lines.map(([, name, value]) => [name, value]));
}

/**
 * Returns the first bytes as UTF-8 text.
 * @param {Place} place
 * @param {number} bytes
 * @param {AbortSignal} [signal]
 */
export async function readStart(place, bytes, signal) {
  try {
    return (await s3("GET", place, { headers: { range: `bytes=0-${bytes - 1}` }, signal })).responseText;
  } catch (error) {
    if (isError(error, "InvalidRange")) return "";
    throw error;
  }
}

/**
 * Returns the headers whose names begin with `start`, with the rest of their names.
 * @param {Head} head
 * @param {string} start
 * @returns {[string, string][]}
 */
export function headersBelow(head, start) {
  const found = Object.entries(head).filter(([name]) => name.startsWith(start));
  return found.map(([name, value = ""]) => [name.slice(start.length), value]);
}

/**
 * Names an object in the way of `link`.
 * @param {Place} place
 */
export function linked({ bucket, key, versionId }) {
  return { bucket, key, version_id: versionId };
}
