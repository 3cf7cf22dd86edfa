// The one statement of a bucket's policy that the switch "Make public" owns. It lists the public folders.

import { statementsOf } from "../../lib/policy.js";
import { isPublic, isSame, ownArn, prefixPattern, withStatements } from "./statements.js";

/** @import {Statement} from "../../lib/policy.js" */
/** @import {Stored} from "./document.js" */

const SID = "PublicReadByConsole";

/** @type {(resources: unknown) => Statement} */
const statementFor = (Resource) => ({ Sid: SID, Effect: "Allow", Principal: "*", Action: "s3:GetObject", Resource });

/**
 * Returns the folders that a statement opens, or null unless it has the switch's form. "" is the whole bucket. A
 * statement without a name counts too, as in the manual's commands.
 * @param {Statement} statement
 */
function foldersOf(statement) {
  const sorted = (/** @type {Statement} */ one) => Object.fromEntries(Object.entries(one).sort());
  if (!isSame(sorted({ Sid: SID, ...statement }), sorted(statementFor(statement.Resource)))) return null;
  const patterns = [statement.Resource].flat().map((arn) => String(arn).match(/^[^/]*\/((?:[^*?$]|\$\{[*?$]\})*)\*$/s));
  const folders = patterns.flatMap((found) => found?.[1].replace(/\$\{(.)\}/g, "$1") ?? []);
  return folders.length === patterns.length ? folders : null;
}

/** @param {string} policy */
export function publicFolders(policy) {
  return statementsOf(policy).flatMap((statement) => foldersOf(statement) ?? []);
}

/**
 * Returns the statements that admit everybody, and that the switch leaves alone.
 * @param {string} policy
 */
export function otherPublicStatements(policy) {
  return statementsOf(policy).filter((statement) => isPublic(statement) && !foldersOf(statement));
}

/**
 * Returns the policy in which the switch's statement opens exactly these folders.
 * @param {string} bucket
 * @param {Stored} stored
 * @param {string[]} folders
 */
export function withPublicFolders(bucket, stored, folders) {
  const others = statementsOf(stored.text).filter((statement) => !foldersOf(statement));
  if (folders.length === 0) return withStatements(stored.text, others);
  if (others.some((statement) => statement.Sid === SID)) {
    throw new Error(`Somebody has edited the statement “${SID}” of the policy. Rename or delete it first.`);
  }
  const resources = [...new Set(folders)].map((folder) => `${ownArn(bucket)}/${prefixPattern(stored, folder)}`);
  return withStatements(stored.text, [...others, statementFor(resources)]);
}
