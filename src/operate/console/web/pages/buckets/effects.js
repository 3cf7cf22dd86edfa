// Asks the server for the effect of a setting, and speaks OSS's dialect for the settings that S3 lacks.

import { asJson, isError, xmlOf } from "../../api/http.js";
import { sendSignedIn } from "../../api/session.js";
import { encodeQuery } from "../../lib/route.js";
import { serialise } from "../../lib/xml.js";

/** @typedef {import("../../lib/route.js").Query} Query */

/**
 * @param {"lifecycle" | "public" | "website" | "website-dialect"} name
 * @param {Query} query
 * @param {{signal?: AbortSignal, body?: object}} [options]
 * @returns {Promise<any>}
 */
export async function askEffect(name, query, { signal, body } = {}) {
  const url = `api/effects/${name}?${encodeQuery(query)}`;
  const answer = await sendSignedIn(body ? "POST" : "GET", url, { signal, ...(body && asJson(body)) });
  return JSON.parse(answer.responseText);
}

/**
 * @param {string} method
 * @param {Query} query
 * @param {{signal?: AbortSignal, document?: Element | string}} [options]
 */
export function oss(method, query, { signal, document } = {}) {
  const body = document instanceof Element ? serialise(document) : document;
  return sendSignedIn(method, `api/oss?${encodeQuery(query)}`, { signal, body });
}

/**
 * @param {string} bucket
 * @param {string} name the document's parameter
 * @param {AbortSignal} [signal]
 * @returns {Promise<import("./document.js").Stored>}
 */
export async function readInOss(bucket, name, signal) {
  try {
    const answer = await oss("GET", { bucket, [name]: "" }, { signal });
    return { text: answer.responseText, root: xmlOf(answer)?.documentElement ?? null, headers: {}, isOss: true };
  } catch (error) {
    if (!isError(error, "NoSuchWebsiteConfiguration")) throw error;
    return { text: "", root: null, headers: {}, isOss: true };
  }
}
