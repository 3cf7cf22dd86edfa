// The parts that the policies of buckets and of identities share.

import { WIDE_NAME_PATTERN, WIDE_NAME_RULE } from "./bucket.js";

/** @typedef {Record<string, unknown>} Statement */

export const VERSION = "2012-10-17";
export const UPLOAD = ["s3:PutObject", "s3:AbortMultipartUpload", "s3:ListMultipartUploadParts"];
export const CHANGE = [...UPLOAD, "s3:PutObjectTagging", "s3:DeleteObject"];
/** rclone 1.60 sends the ACL `private` with each upload. Without the condition, a writer could publish objects. */
export const PRIVATE_ACL = { Action: ["s3:PutObjectAcl"], Condition: { StringEquals: { "s3:x-amz-acl": "private" } } };

/** @param {string} bucket */
export function bucketArn(bucket) {
  if (!WIDE_NAME_PATTERN.test(bucket)) throw new Error(`A bucket's name has ${WIDE_NAME_RULE}.`);
  return `arn:aws:s3:::${bucket}`;
}

/**
 * Returns a typed prefix with a final slash. Without it, "team" would also open "team-secrets/".
 * @param {string} typed
 */
export function asFolder(typed) {
  if (typed.startsWith("/")) throw new Error("Leave out the first / of the prefix, as in reports/.");
  if (typed.endsWith("*")) {
    throw new Error("Leave out the final *: a prefix covers its whole folder. If the * is part of the name, add a /.");
  }
  return typed === "" || typed.endsWith("/") ? typed : `${typed}/`;
}

/**
 * Returns the pattern for all keys with a prefix. A `*` or `?` in the prefix must not open further keys.
 * @param {string} prefix
 */
export function keysUnder(prefix) {
  return `${prefix.replace(/[*?$]/g, (sign) => `\${${sign}}`)}*`;
}

/**
 * A number that JavaScript would change becomes a string, which means the same in a policy.
 * @param {string} text
 * @returns {{Version?: string, Statement: Statement | Statement[]}}
 */
export function parsePolicy(text) {
  const exact = text.replace(/"(?:[^"\\]|\\.)*"|(-?\d[\d.eE+-]*)/g, (token, number) =>
    number && String(Number(number)) !== number ? `"${number}"` : token,
  );
  return text ? JSON.parse(exact) : { Version: VERSION, Statement: [] };
}

/** @param {string} text */
export function statementsOf(text) {
  return [parsePolicy(text).Statement].flat();
}
