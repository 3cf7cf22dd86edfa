// The identities of any account through the admin API, for administrators and viewers.

import { admin, s3 } from "../../api/services.js";
import { session } from "../../api/session.js";
import { statementsOf } from "../../lib/policy.js";
import { BUILT_IN, builtInText, shortName } from "./documents.js";

/** @import {Holder, Identities, Kind} from "./identities.js" */

/** @type {Kind[]} */
const KINDS = ["user", "group", "role"];
const NOTES = {
  explain:
    "Considers saved policies, groups, the boundary, and the bucket's policy and ACL. " +
    "Ignores an object's ACL, a session's policy, and whether a key or account is disabled.",
  endSessions: "All its sessions and sign-ins end within 5 seconds.",
};

/**
 * @param {string} account
 * @param {Identities["inline"]} inline
 */
export function throughAdmin(account, inline) {
  const scope = { account: account || session().account_id };
  const call = (/** @type {string} */ operation, parameters = {}) =>
    admin(operation, { ...scope, ...parameters }).catch(rethrowPlainly);
  const show = (/** @type {Holder} */ { kind, name }) => call(`${kind}/show`, { name });
  /** @type {(name: string, change: object) => Promise<unknown>} */
  const changeRole = (name, change) => call("role/create", { name, path: "/", replace: true, ...change });
  /** @type {Identities} */
  const identities = {
    account,
    mayChange: session().mark === "admin",
    notes: NOTES,
    accountId: async () => (await call("account/show")).account_id,
    list: async (kind) => (kind === "user" ? listAll(kind, scope) : (await call(`${kind}/list`))[`${kind}s`]),
    show: async (holder) => ({ name: holder.name, ...(await show(holder)) }),
    create: ({ kind, name }, trust) =>
      call(`${kind}/create`, { name, path: "/", ...(kind === "role" && { trust, replace: false }) }),
    remove: ({ kind, name }) => call(`${kind}/delete`, { name }),
    memberships: (holder) => show(holder).then((found) => found.groups ?? found.members ?? []),
    setMember: ({ user, group }, is_member) => call("group/set-member", { name: group, user, is_member }),
    attached: async (holder) => (await show(holder)).policies,
    async setAttached(holder, policy, isAttached) {
      const name = shortName(policy);
      if (BUILT_IN.has(policy)) {
        const own = isAttached ? (await identities.policies()).map((one) => one.name) : (await show(holder)).policies;
        // The admin API would take the account's policy instead.
        if (own.includes(name)) throw new Error(`The account's own policy “${name}” hides the built-in one.`);
      }
      await call(isAttached ? "policy/attach" : "policy/detach", { name, [holder.kind]: holder.name });
    },
    inlineNames: async (holder) => (await show(holder)).inline_policies ?? [],
    inline,
    trust: (name) => ({
      read: async () => (await call("role/show", { name })).trust,
      write: (trust) => changeRole(name, { trust }),
    }),
    setLongestSession: (name, session_seconds_max) => changeRole(name, { session_seconds_max }),
    endSessions: (name) => call("role/revoke", { name }),
    keys: async (user) => ({ keys: (await call("key/list", { user })).keys, rights: adminKeyRights() }),
    createKey: (user, { name, expires } = {}) =>
      call("key/create", { user, name: name || undefined, expires: expires ?? session().key_expires ?? undefined }),
    async addPublicKey(user, public_key, { name, expires }) {
      const terms = { name: name || undefined, expires: expires ?? session().key_expires ?? undefined };
      return (await call("key/add-public", { user, public_key, ...terms })).config;
    },
    async ociConfig({ fingerprint }, { account: owner = scope.account, user }) {
      /** @type {{fingerprint: string, config: string}[]} */
      const keys = (await call("key/list-public", { account: owner, user })).keys;
      return keys.find((key) => key.fingerprint === fingerprint)?.config;
    },
    setKeyState: ({ access_key }, isActive) =>
      admin("key/set-state", { access_key, state: isActive ? "active" : "disabled" }),
    removeKey: ({ access_key }) => admin("key/delete", { access_key }),
    policies: () => listAll("policy", scope),
    policy: (name) => ({
      read: async () => builtInText(name) ?? (await call("policy/show", { name })).document,
      create: (document) => call("policy/create", { name, document, replace: false }),
      write: (document) => call("policy/create", { name, document, replace: true }),
      remove: () => call("policy/delete", { name }),
    }),
    holdersOf: (policy) => holdersOf(identities, policy),
    async explain({ kind, name }, question) {
      const verdict = await call("policy/explain", { [kind]: name, ...question });
      const [, number, place] =
        verdict.reason.match(/^statement (\d+)(?: \(.*\))? of ((?:the|inline|policy) .*)$/s) ?? [];
      const pick = (text = "") => text && JSON.stringify(statementsOf(text)[number - 1]);
      return { ...verdict, statement: place && documentAt(identities, { place, ...question }).then(pick) };
    },
  };
  return identities;
}

/** @returns {import("./identities.js").KeyRights} */
export function adminKeyRights() {
  const reach = session().mark === "admin" ? "All" : "";
  return { create: reach, update: reach, delete: reach, lastUse: "All" };
}

/**
 * Takes the position in the request out of the message about a bad name. Visitors would look for it in their policy.
 * @param {Error} error
 */
export function rethrowPlainly(error) {
  error.message = error.message.replace(/^the request body is not valid: (.*) at line 1 column \d+$/is, "$1");
  throw error;
}

/**
 * Reads all pages of a list, and gives each entry a `name`.
 * @param {"account" | "user" | "policy"} noun
 * @param {object} [scope]
 */
export async function listAll(noun, scope) {
  const entries = [];
  for (let after = ""; ; after = entries[entries.length - 1].name) {
    const page = await admin(`${noun}/list`, { ...scope, after });
    for (const entry of page.accounts ?? page.users ?? page.policies) {
      entries.push({ ...entry, name: entry.display_name ?? entry[`${noun}_name`] });
    }
    if (!page.more) return entries;
  }
}

/**
 * @param {Identities} identities
 * @param {string} policy
 */
async function holdersOf(identities, policy) {
  const lists = await Promise.all(KINDS.map(identities.list));
  return KINDS.flatMap((kind, index) =>
    lists[index].filter((one) => one.policies?.includes(policy)).map(({ name }) => ({ kind, name })),
  );
}

/**
 * Reads the document that an explanation names, such as "policy 'read' of user 'ann'", if the visitor can reach it.
 * @param {Identities} identities
 * @param {{place: string, resource: string}} named
 */
async function documentAt(identities, { place, resource }) {
  const [, policy, kind, name] = place.match(/ '([^']+)'(?: of (\w+) '(.+)')?$/) ?? [];
  if (place.startsWith("inline")) return identities.inline?.({ kind: /** @type {Kind} */ (kind), name }, policy).read();
  if (policy) return identities.policy(policy).read();
  if (resource.startsWith(`arn:aws:iam::${await identities.accountId()}:role/`)) {
    return identities.trust(shortName(resource)).read();
  }
  const bucket = resource.match(/^arn:aws:s3:::([^/]+)/)?.[1];
  return bucket && !identities.account ? (await s3("GET", { bucket, policy: "" })).responseText : undefined;
}
