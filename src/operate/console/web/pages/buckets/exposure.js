// Finds out whether a bucket is public.

import { ApiError, isError, isTransient, xmlOf } from "../../api/http.js";
import { s3 } from "../../api/services.js";
import { UNKNOWN } from "../../lib/format.js";
import { text } from "../../lib/xml.js";
import { badge } from "../../ui/layout.js";
import { readDocument } from "./document.js";
import { texts } from "./fields.js";

/** @typedef {"public" | "private" | "unknown"} Exposure */

export const PUBLIC_GROUP = /\/global\/(All|Authenticated)Users$/;

/**
 * Judges by the policy, the bucket's ACL and the public access blocks. Rejects only if another attempt may succeed.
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
  const isOn = (await readBlocks(bucket, signal).catch(unlessTransient))?.isOn;
  const left = ways.filter((way) => !isOn?.(way.blocker));
  if (left.length === 0) return "private";
  return isOn && left.some((way) => way.isOpen) ? "public" : "unknown";
}

/**
 * Reads the public access blocks of the bucket and of its account. `isOn` tells whether either has a switch on.
 * @param {string} bucket
 * @param {AbortSignal} [signal]
 */
export async function readBlocks(bucket, signal) {
  const answer = await s3("GET", { bucket, publicAccessBlock: "" }, { signal }).catch((error) => {
    if (!isError(error, "NoSuchPublicAccessBlockConfiguration")) throw error;
    return /** @type {XMLHttpRequest} */ (error.answer);
  });
  const ofAccount = answer.getResponseHeader("x-cairn-account-block")?.split(",") ?? [];
  const root = xmlOf(answer)?.documentElement;
  const isOn = (/** @type {string} */ name) => ofAccount.includes(name) || text(root, name) === "true";
  return { root, ofAccount, isOn };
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
    const blocks = await readBlocks(bucket).catch(() => null);
    if (blocks?.isOn(blocker)) refusal.message += " (the public access block forbids new public access)";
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
