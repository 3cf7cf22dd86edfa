// Requests to S3, IAM, the admin API and the console's links.

import { crc32, crc32Text } from "../lib/crc32.js";
import { encodeQuery } from "../lib/route.js";
import { serialise } from "../lib/xml.js";
import { asJson, errorOf, xmlOf } from "./http.js";
import { sendSignedIn } from "./session.js";

/** @typedef {import("../lib/route.js").Query} Query */
/** @typedef {import("./http.js").Options & {document?: Element | string}} S3Options */

/**
 * Sends an S3 request, such as `s3("GET", {bucket, key, tagging: ""})`. A `document` is sent with its checksum.
 * @param {string} method
 * @param {Query} query
 * @param {S3Options} [options]
 */
export async function s3(method, query, { document, ...options } = {}) {
  if (document !== undefined) {
    const body = new TextEncoder().encode(typeof document === "string" ? document : serialise(document));
    options = { ...options, body, headers: { ...options.headers, "x-amz-checksum-crc32": crc32Text(crc32(body)) } };
  }
  const answer = await sendSignedIn(method, `api/s3?${encodeQuery(query)}`, options);
  // A slow copy or completion has already sent the status 200 when it fails.
  if (method !== "GET" && /<Error>\s*<Code>/.test(answer.responseText) && !("delete" in query)) throw errorOf(answer);
  return answer;
}

/**
 * Sends an S3 request, and returns the root of its answer.
 * @param {string} method
 * @param {Query} query
 * @param {S3Options} [options]
 */
export async function s3Xml(method, query, options) {
  return rootOf(await s3(method, query, options));
}

/**
 * Calls IAM, and returns the element `ACTIONResult`.
 * @param {string} action
 * @param {Query} [parameters]
 */
export async function iam(action, parameters = {}) {
  const body = encodeQuery({ Action: action, Version: "2010-05-08", ...parameters });
  return rootOf(await sendSignedIn("POST", "api/iam", { body })).children[0];
}

/**
 * Calls an operation of docs/reference/admin-api.md, such as "user/list". Without parameters, reads a page.
 * @param {string} operation
 * @param {object} [parameters]
 * @param {import("./http.js").Options} [options]
 * @returns {Promise<any>}
 */
export async function admin(operation, parameters, options) {
  const sent = { ...options, ...(parameters && asJson(parameters)) };
  return JSON.parse((await sendSignedIn(parameters ? "POST" : "GET", `api/admin/${operation}`, sent)).responseText);
}

/**
 * Makes a link. Those to an object or a folder work only in this browser, until the sign-in ends.
 * @param {"object" | "folder" | "share"} kind
 * @param {{bucket: string, key?: string, prefix?: string, version_id?: string, save?: boolean, pdf?: boolean,
 *   etag?: string, seconds?: number}} asked
 * @returns {Promise<{url: string, expires?: string, objects?: number, bytes?: number}>}
 */
export async function link(kind, asked) {
  const made = JSON.parse((await sendSignedIn("POST", `api/links/${kind}`, asJson(asked))).responseText);
  return { ...made, url: new URL(made.url, location.href).href };
}

/** @param {XMLHttpRequest} answer */
function rootOf(answer) {
  const parsed = xmlOf(answer);
  if (!parsed) throw new Error("The server's answer has a character that browsers cannot read in XML.");
  return parsed.documentElement;
}
