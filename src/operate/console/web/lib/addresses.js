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
 * @param {string} bucket
 * @param {string} [key]
 */
export function objectUrl(bucket, key = "") {
  return `${s3Endpoint()}/${bucket}/${key.split("/").map(encodeURIComponent).join("/")}`;
}
