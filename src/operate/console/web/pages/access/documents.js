// The names and the text of policies.

import { readable } from "../../lib/json.js";
import { VERSION } from "../../lib/policy.js";

/** The actions of the built-in policies, which the admin API does not list. A test compares them with IAM's. */
export const BUILT_IN = new Map([
  ["aws/AdministratorAccess", ["*"]],
  ["aws/AmazonS3FullAccess", ["s3:*"]],
  ["aws/AmazonS3ReadOnlyAccess", ["s3:Get*", "s3:List*"]],
  ["aws/IAMFullAccess", ["iam:*"]],
  ["aws/IAMReadOnlyAccess", ["iam:Get*", "iam:List*", "iam:Simulate*"]],
]);

/** @param {string} policy */
export function builtInText(policy) {
  const Action = BUILT_IN.get(policy);
  return Action && policyText([{ Effect: "Allow", Action, Resource: ["*"] }]);
}

/** @param {string} policy */
export function shortName(policy) {
  return policy.slice(policy.lastIndexOf("/") + 1);
}

/** @param {object[]} Statement */
export function policyText(Statement) {
  return readable(JSON.stringify({ Version: VERSION, Statement }));
}
