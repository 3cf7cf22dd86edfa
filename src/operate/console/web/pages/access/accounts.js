// The accounts of the cluster, for administrators and viewers.

import { admin } from "../../api/services.js";
import { session } from "../../api/session.js";
import { h } from "../../lib/dom.js";
import { time } from "../../lib/format.js";
import { go, href } from "../../lib/route.js";
import { confirmDialog, formDialog } from "../../ui/dialog.js";
import { input } from "../../ui/form.js";
import { badge, card, facts } from "../../ui/layout.js";
import { view } from "../../ui/view.js";
import { createButton, filteredTable, listHead, muted, report, rowButton, stateBadge } from "./parts.js";
import { showSecret } from "./secret.js";
import { listAll, rethrowPlainly } from "./through-admin.js";

/** @import {View} from "../../ui/view.js" */
/**
 * @typedef {Record<"account_id" | "canonical_id" | "display_name" | "email" | "state" | "created", string>
 *   & {namespace: string | null, administrator: boolean}} Account
 */

/** @param {import("./identities.js").Identities} identities */
export function accountsPage(identities) {
  const render = (/** @type {(Account & {name: string})[]} */ accounts) =>
    filteredTable("Accounts", accounts, [
      { title: "Name", cell: accountName },
      { title: "Account id", kind: "short", cell: (account) => account.account_id },
      { title: "E-mail address", cell: (account) => account.email },
      { title: "State", kind: "short", cell: (account) => stateBadge(account.state) },
      {
        title: "Actions",
        kind: "actions",
        cell: (account) => identities.mayChange && !account.administrator && accountButtons(account, shown),
      },
    ]);
  /** @type {View} */
  const shown = view({ load: () => listAll("account"), render });
  const create = () => createAccount().finally(() => shown.reload());
  return [
    listHead(identities, "Accounts", session().mark && !session().key_expires && createButton("account", create)),
    shown,
  ];
}

/** @param {Account} account */
export function accountCard(account) {
  return card(
    { title: "Account" },
    facts([
      ["State", stateBadge(account.state)],
      ["Account id", account.account_id],
      ["Canonical id", h("code", {}, account.canonical_id)],
      ["E-mail address", account.email || "None"],
      [
        "Bucket names",
        account.namespace ? `In the namespace ${account.namespace}` : "Unique among accounts without a namespace",
      ],
      ["Created", time(account.created)],
    ]),
  );
}

/** @param {Account} account */
function accountName({ display_name, administrator }) {
  const link = h("a", { class: "access-link", href: href("access", { account: display_name }) }, display_name);
  return h("span", { class: "row" }, link, administrator && badge("Administrator"));
}

async function createAccount() {
  /** @type {(Account & import("./identities.js").KeyPair) | undefined} */
  let made;
  const action = async (/** @type {import("../../ui/form.js").Values} */ { name, email, namespace }) => {
    made = await admin("account/create", {
      name: name.trim(),
      email: email.trim(),
      namespace: namespace.trim() || null,
    }).catch(rethrowPlainly);
  };
  await formDialog(
    { title: "Create account", submit: "Create account", action },
    muted("An account has its own buckets, users and policies. It starts with one key."),
    input("Name", { name: "name", required: true }),
    input("E-mail address", {
      name: "email",
      required: true,
      inputmode: "email",
      hint: "ACLs can name it. Cairn sends no mail.",
    }),
    input("Namespace", { name: "namespace", hint: "Optional. Lets the account use bucket names that others have." }),
  );
  if (made) showSecret(made, { kind: "account", name: made.display_name });
}

/** @type {(account: Account, shown: View) => HTMLElement[]} */
function accountButtons({ account_id: account, display_name: name, state }, shown) {
  const setState = (/** @type {string} */ next) => admin("account/set-state", { account, state: next });
  const disable = () =>
    confirmDialog(
      { title: `Disable account ${name}?`, submit: "Disable account", action: () => setState("disabled") },
      h("p", {}, "All keys and sessions of the account and its users are refused until you enable it. Its data stays."),
    );
  const remove = () =>
    confirmDialog(
      {
        title: `Delete account ${name}?`,
        submit: "Delete account",
        name,
        action: () => admin("account/delete", { account }),
      },
      h("p", {}, "The account goes for good, with its keys and policies. Delete its buckets and users first."),
    );
  // The tabs must not lead to the deleted account.
  const page = { reload: () => go("access-accounts") };
  return [
    state === "active"
      ? rowButton("Disable", { name }, () => report(shown, `Disabled ${name}.`, disable()))
      : rowButton("Enable", { name }, () => report(shown, `Enabled ${name}.`, setState("active"))),
    rowButton("Delete", { name }, () => report(page, `Deleted ${name}.`, remove())),
  ];
}
