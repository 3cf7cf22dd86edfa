// Reads the configuration documents of a bucket, and works on their text.

import { isError, xmlOf } from "../../api/http.js";
import { s3 } from "../../api/services.js";
import { readable } from "../../lib/json.js";

/**
 * @typedef {object} Stored
 * @property {string} text empty if the bucket has no such document
 * @property {Element | null} root also null for JSON, and for XML with a character that browsers refuse
 * @property {Record<string, string | null>} headers the part of the configuration that travels outside its text
 * @property {boolean} [isOss] whether the text is in OSS's dialect, and must be written back in it
 */

const MINIMUM_SIZE = "x-amz-transition-default-minimum-object-size";

/**
 * @param {string} bucket
 * @param {string} name the document's parameter in S3, such as "cors"
 * @param {AbortSignal} [signal]
 * @returns {Promise<Stored>}
 */
export async function readDocument(bucket, name, signal) {
  try {
    const answer = await s3("GET", { bucket, [name]: "" }, { signal });
    const headers = { [MINIMUM_SIZE]: answer.getResponseHeader(MINIMUM_SIZE) };
    return { text: answer.responseText, root: xmlOf(answer)?.documentElement ?? null, headers };
  } catch (error) {
    if (!isError(error, 404) || isError(error, "NoSuchBucket", "ProxyError")) throw error;
    return { text: "", root: null, headers: {} };
  }
}

/**
 * Indents a document of the server. Invisible characters become escapes, so that a text area shows and keeps them.
 * @param {string} text
 */
export function indented(text) {
  const number = (/** @type {string} */ sign) => sign.charCodeAt(0).toString(16).padStart(4, "0");
  if (text.trimStart().startsWith("{")) return readable(text);
  let depth = 0;
  // A line is an element without children, or else a single tag.
  const lines = (text.match(/<\w[^>]*(?<!\/)>[^<]*<\/[^>]*>|<[^?][^>]*>/g) ?? []).map((line) => {
    if (line.startsWith("</")) depth--;
    const margin = "  ".repeat(/<\/|\/>$/.test(line) ? depth : depth++);
    return margin + line.replace(/[\p{Cc}\p{Bidi_Control}]/gu, (sign) => `&#x${number(sign)};`);
  });
  return lines.join("\n");
}

/**
 * Returns the content of each element of a name, at any depth. This is a plain search for warnings: the page has no
 * parser for XML that the visitor has typed.
 * @param {string} text
 * @param {string} name a pattern, such as "Days|Years"
 */
export function search(text, name) {
  const pattern = new RegExp(`<(${name})(?:\\s[^>]*)?(?<!/)>(.*?)</\\1\\s*>`, "gis");
  return [...text.replace(/<!--.*?-->/gs, "").matchAll(pattern)].map((found) => found[2].trim());
}
