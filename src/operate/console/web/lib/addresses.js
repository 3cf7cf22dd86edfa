// The addresses under which programs reach a bucket or an object.

import { session } from "../api/session.js";

export const ENDPOINT_IS_A_GUESS =
  "The endpoint is a guess from this page's address. An administrator can set public-url to the right one.";

/** Returns the S3 endpoint, without a slash at its end. */
export function s3Endpoint() {
  const { public_url, s3_has_tls, s3_port } = session();
  return (public_url ?? `${s3_has_tls ? "https" : "http"}://${location.hostname}:${s3_port}`).replace(/\/$/, "");
}

/**
 * Returns the URL for everybody. So it names the bucket's namespace, which a request without a key lacks.
 * @param {string} bucket
 * @param {string} [key]
 * @param {boolean} [pathStyle] the server's setting `path-style`
 */
export function objectUrl(bucket, key = "", pathStyle = true) {
  const parts = key.split("/").map(encoded);
  // A browser would shorten `a/../b`, but leaves `a%2F..%2Fb` alone.
  const path = parts.join(parts.some(isDots) ? "%2F" : "/");
  const name = qualified(bucket);
  if (pathStyle || name.includes(":")) return `${s3Endpoint()}/${name}/${path}`;
  return `${s3Endpoint().replace("://", `://${name}.`)}/${path}`;
}

/**
 * Says why a browser cannot reach an object at its URL, if that is so.
 * @param {string} bucket
 * @param {string} key
 * @param {boolean} [pathStyle]
 */
export function urlFault(bucket, key, pathStyle = true) {
  if (isDots(key)) return `Browsers drop “${key}” from a URL. Use Share for this object.`;
  if (pathStyle) return null;
  if (qualified(bucket).includes(":")) return "Only a path can name a namespace, and path-style is off. Use Share.";
  return session().public_url ? null : "path-style is off, so the URL needs a public-url that names the S3 domain.";
}

/** @param {string} bucket as the visitor names it: `:NAME` is outside the visitor's own namespace */
function qualified(bucket) {
  return (bucket.includes(":") ? bucket : `${session().namespace}:${bucket}`).replace(/^:/, "");
}

/** @param {string} part */
function isDots(part) {
  return part === "." || part === "..";
}

/**
 * Also encodes the signs at which chat programs and shells end a URL.
 * @param {string} part
 */
function encoded(part) {
  return encodeURIComponent(part).replace(/[!'()*]/g, (sign) => `%${sign.charCodeAt(0).toString(16).toUpperCase()}`);
}
