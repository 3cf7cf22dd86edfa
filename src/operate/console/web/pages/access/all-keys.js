// The access keys of all accounts and users, for administrators and viewers.

import { admin } from "../../api/services.js";
import { fill, h } from "../../lib/dom.js";
import { count } from "../../lib/format.js";
import { href } from "../../lib/route.js";
import { card } from "../../ui/layout.js";
import { notice } from "../../ui/notice.js";
import { view } from "../../ui/view.js";
import { keyTable } from "./key-table.js";
import { muted } from "./parts.js";
import { adminKeyRights } from "./through-admin.js";

/** @import {Row} from "./key-table.js" */

/** A page has the keys of up to 100 accounts and users. */
const PAGES_MAX = 200;
const CUT_SHORT = "The list ends after 20,000 accounts and users. Open one account, or run cairn admin key list --all.";

/**
 * Returns the card, and the view in it.
 * @param {import("./identities.js").Identities} identities
 * @param {import("./accounts.js").Account} [account] confines the list
 */
export function allKeysCard(identities, account) {
  const label = "Filter by key, name or owner";
  const filter = h("input", { type: "search", class: "access-filter", "aria-label": label, placeholder: label });
  const found = h("span", { role: "status", class: "muted" });
  const render = (/** @type {{rows: Row[], isWhole: boolean}} */ { rows, isWhole }) => {
    const list = h("div", { class: "stack" });
    const draw = () => {
      const kept = rows.filter((row) => matches(row, filter.value.trim().toLowerCase()));
      const place = { identities, rights: adminKeyRights(), shown };
      fill(found, count(kept.length, "key"));
      fill(
        list,
        kept.length > 0
          ? keyTable(kept, place, { title: "Owner", cell: (row) => h("div", { class: "access-owner" }, ownerOf(row)) })
          : muted("No such key."),
      );
    };
    filter.oninput = draw;
    draw();
    return [!isWhole && notice("warning", CUT_SHORT), list];
  };
  /** @type {import("../../ui/view.js").View} */
  const shown = view({ load: (signal) => (account ? keysOfAccount(signal, account) : allKeys(signal)), render });
  const text = account ? "The keys of this account and its users." : "The keys of all accounts and their users.";
  return { shown, element: card({ title: "Access keys", text }, h("div", { class: "row" }, filter, found), shown) };
}

/** @type {(signal: AbortSignal, account: import("./accounts.js").Account) => ReturnType<typeof allKeys>} */
async function keysOfAccount(signal, account) {
  const { display_name, account_id, administrator, state } = account;
  const own = (await admin("key/list", { account: account_id }, { signal })).keys.map((/** @type {Row} */ key) => ({
    ...key,
    account: display_name,
    administrator: administrator && !key.service_account && !key.fingerprint,
    owner_disabled: state !== "active",
  }));
  const { rows, isWhole } = await allKeys(signal, account);
  return { rows: [...own, ...rows], isWhole };
}

/**
 * With an account, reads only the keys of its users.
 * @param {AbortSignal} signal
 * @param {import("./accounts.js").Account} [account]
 */
async function allKeys(signal, account) {
  const isWanted = (/** @type {{account: string}} */ owner) => !account || owner.account === account.display_name;
  /** @type {Row[]} */
  const rows = [];
  let after = account && { account: account.display_name, user: "" };
  for (let pages = 0; pages < PAGES_MAX; pages++) {
    const page = await admin("key/list-all", { after }, { signal });
    for (const { key, ...owner } of page.keys.filter(isWanted)) rows.push({ ...key, ...owner });
    if (!page.next || !isWanted(page.next)) return { rows, isWhole: true };
    after = page.next;
  }
  return { rows, isWhole: false };
}

/** @type {(row: Row, wanted: string) => boolean} */
function matches({ access_key, fingerprint, name, account, user_name }, wanted) {
  return [access_key, fingerprint, name, account, user_name].some((text) => text?.toLowerCase().includes(wanted));
}

/** @param {Row} row */
function ownerOf({ account, user_name: name }) {
  const link = (/** @type {string} */ to, /** @type {string} */ text) =>
    h("a", { class: "access-link", href: to }, text);
  if (!name) return link(href("access-keys", { account }), `Account ${account}`);
  return [link(href("access-user", { account, name }), name), h("span", { class: "muted" }, ` in ${account}`)];
}
