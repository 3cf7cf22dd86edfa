// Finds out whether a bucket is public.

import { ApiError, isTransient } from "../../api/http.js";
import { UNKNOWN } from "../../lib/format.js";
import { text } from "../../lib/xml.js";
import { badge } from "../../ui/layout.js";
import { readDocument } from "./document.js";
import { texts } from "./fields.js";

/** @typedef {"public" | "private" | "unknown"} Exposure */

export const PUBLIC_GROUP = /\/global\/(All|Authenticated)Users$/;

/**
 * Judges by the policy, the bucket's ACL and the public access block. Rejects only if another attempt may succeed.
 * @param {string} bucket
 * @param {AbortSignal} [signal]
 * @returns {Promise<Exposure>}
 */
export async function readExposure(bucket, signal) {
  const read = (/** @type {string} */ name) => readDocument(bucket, name, signal).catch(unlessTransient);
  const [status, acl] = [await read("policyStatus"), await read("acl")];
  const groups = acl?.root && texts(acl.root, "AccessControlList/Grant/Grantee/URI");
  const ways = [
    { blocker: "RestrictPublicBuckets", isOpen: status && text(status.root, "IsPublic").toLowerCase() === "true" },
    { blocker: "IgnorePublicAcls", isOpen: groups?.some((group) => PUBLIC_GROUP.test(group)) },
  ].filter((way) => way.isOpen !== false);
  if (ways.length === 0) return "private";
  const block = await read("publicAccessBlock");
  const left = ways.filter((way) => text(block?.root, way.blocker) !== "true");
  if (left.length === 0) return "private";
  return block && left.some((way) => way.isOpen) ? "public" : "unknown";
}

/** @param {Exposure} exposure */
export function exposureMark(exposure) {
  if (exposure === "public") return badge("Public", "warning", "globe");
  return exposure === "private" ? badge("Private", undefined, "lock") : badge(UNKNOWN);
}

/**
 * Names the public access block as a possible cause of a refusal. S3 says only "Access Denied".
 * @param {"BlockPublicPolicy" | "BlockPublicAcls"} blocker
 * @returns {import("./editor.js").Remedy}
 */
export function mentionBlock(blocker) {
  return async (refusal, bucket) => {
    if (!(refusal instanceof ApiError) || refusal.code !== "AccessDenied") throw refusal;
    const block = await readDocument(bucket, "publicAccessBlock").catch(() => null);
    if (text(block?.root, blocker) === "true")
      refusal.message += " (the public access block forbids new public access)";
    throw refusal;
  };
}

/**
 * Turns a lasting failure, such as a denial, into an unknown result.
 * @param {unknown} error
 */
export function unlessTransient(error) {
  if (isTransient(error)) throw error;
  return undefined;
}
