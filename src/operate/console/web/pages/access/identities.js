// The users, groups, roles, keys and policies of one account, behind one interface for the admin API and for IAM.

import { session } from "../../api/session.js";
import { throughAdmin } from "./through-admin.js";
import { throughIam } from "./through-iam.js";

/** @typedef {"user" | "group" | "role"} Kind */
/** @typedef {{kind: Kind, name: string}} Holder a holder of policies */
/**
 * @typedef {object} Details IAM tells no mark, and its lists have no policies.
 * @property {string} name
 * @property {string} arn
 * @property {string} created
 * @property {string[]} [policies]
 * @property {string[]} [inline_policies]
 * @property {string[]} [groups]
 * @property {string} [boundary]
 * @property {boolean} [disabled]
 * @property {"admin" | "viewer"} [mark]
 * @property {number} [session_seconds_max]
 */
/**
 * @typedef {object} Key
 * @property {string} access_key
 * @property {string} state
 * @property {string} created
 * @property {string} [name]
 * @property {boolean} [service_account]
 * @property {string} [fingerprint] only of an RSA public key
 * @property {string} [expires]
 * @property {boolean} [expired]
 * @property {string} [last_used]
 * @property {boolean} [never_used] without this and `last_used`, the last use is unknown
 */
/** @typedef {"All" | "ServiceAccounts" | ""} Reach the keys to which a right applies */
/** @typedef {Record<"create" | "update" | "delete" | "lastUse", Reach>} KeyRights */
/** @typedef {{name?: string, expires?: string}} KeyTerms */
/** @typedef {{access_key: string, secret_key: string} & KeyTerms} KeyPair */
/** @typedef {{read: () => Promise<string>, write: (text: string) => Change, note?: string}} Stored a document */
/** @typedef {{action: string, resource: string, context: string[][]}} Question */
/** @typedef {{allowed: boolean, reason: string, statement?: Promise<string | undefined>}} Verdict */
/** @typedef {Promise<unknown>} Change */
/**
 * A policy is named `NAME`, `/PATH/NAME`, or `aws/NAME` if it is built in. Keys without a user belong to the account,
 * or with IAM to the visitor.
 * @typedef {object} Identities
 * @property {string} account as in the URL; empty for the visitor's own
 * @property {boolean} mayChange false for a viewer
 * @property {Record<"explain" | "endSessions", string>} notes where the two APIs differ
 * @property {() => Promise<string>} accountId
 * @property {(kind: Kind) => Promise<Details[]>} list
 * @property {(holder: Holder) => Promise<Details>} show
 * @property {(holder: Holder, trust?: string) => Change} create
 * @property {(holder: Holder) => Change} remove fails with 409 while the holder has keys, members or the like
 * @property {(holder: Holder) => Change} [strip] removes the policies and groups that also prevent `remove`
 * @property {(holder: Holder) => Promise<string[]>} memberships the groups of a user, or the users of a group
 * @property {(pair: {user: string, group: string}, isMember: boolean) => Change} setMember
 * @property {(holder: Holder) => Promise<string[]>} attached
 * @property {(holder: Holder, policy: string, isAttached: boolean) => Change} setAttached
 * @property {(holder: Holder) => Promise<string[]>} inlineNames
 * @property {(holder: Holder, name: string) => Stored & {remove: () => Change}} [inline]
 * @property {(role: string) => Stored} trust
 * @property {(role: string, seconds: number) => Change} setLongestSession
 * @property {(role: string) => Change} endSessions
 * @property {(user?: string) => Promise<{keys: Key[], rights: KeyRights}>} keys
 * @property {(user?: string, terms?: KeyTerms) => Promise<KeyPair>} createKey
 *   without an expiry, the key lasts as long as the visitor's own
 * @property {(user: string | undefined, pem: string, terms: KeyTerms) => Promise<string>} addPublicKey
 *   returns the lines for ~/.oci/config
 * @property {(key: Key, owner: {account?: string, user?: string}) => Promise<string | undefined>} ociConfig
 * @property {(key: Key, isActive: boolean, user?: string) => Change} setKeyState
 * @property {(key: Key, user?: string) => Change} removeKey
 * @property {() => Promise<{name: string, created: string}[]>} policies without the built-in ones
 * @property {(name: string) => Stored & {create: Stored["write"], remove: () => Change}} policy
 * @property {(policy: string) => Promise<Holder[]>} holdersOf
 * @property {(holder: Holder, question: Question) => Promise<Verdict>} explain
 */

/**
 * Returns `null` if the account is closed to the visitor.
 * @param {string} account
 */
export function identitiesOf(account) {
  const { mark, account_id, account_name } = session();
  const isOwn = ["", account_id, account_name].includes(account);
  if (!mark) return isOwn ? throughIam() : null;
  // Only IAM has the text of inline policies, and an account's own key has every right there.
  return throughAdmin(isOwn ? "" : account, isOwn && isOwner() ? throughIam().inline : undefined);
}

/** Returns whether the visitor has signed in with a key of the account itself. */
export function isOwner() {
  return /^arn:aws:iam::\d+:root$/.test(session().arn);
}

/** Returns whether the visitor has only the rights that policies grant. */
export function isPlainVisitor() {
  return !session().mark && !isOwner();
}
