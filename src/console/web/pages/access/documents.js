// The names and the text of policies.

import { visible } from "../../lib/dom.js";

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
  return readable(JSON.stringify({ Version: "2012-10-17", Statement }));
}

/**
 * Indents valid JSON of one line, and escapes invisible characters. The meaning stays the same.
 * @param {string} text
 */
export function readable(text) {
  const escaped = (/** @type {string} */ sign) =>
    visible(sign) === sign ? sign : `\\u${sign.charCodeAt(0).toString(16).padStart(4, "0")}`;
  return (text.trim().includes("\n") ? text : indented(text)).replace(/[\u007f-\uffff]/g, escaped);
}

/**
 * Works on the text, because `JSON.parse` would round long numbers.
 * @param {string} text
 */
export function indented(text) {
  let depth = 0;
  const newLine = () => `\n${"  ".repeat(Math.max(depth, 0))}`;
  return text.replace(/"(?:[^"\\]|\\.)*"|[{}[\],:]|\s+/g, (token) => {
    depth += Number("{[".includes(token)) - Number("}]".includes(token));
    if ("{[,".includes(token)) return token + newLine();
    if ("}]".includes(token)) return newLine() + token;
    return token === ":" ? ": " : token.trim();
  });
}
