// The access keys of a user, of an account, or of the visitor.

import { admin } from "../../api/services.js";
import { session } from "../../api/session.js";
import { h } from "../../lib/dom.js";
import { time } from "../../lib/format.js";
import { button } from "../../ui/button.js";
import { confirmDialog } from "../../ui/dialog.js";
import { badge, card, facts } from "../../ui/layout.js";
import { notice, problem } from "../../ui/notice.js";
import { table } from "../../ui/table.js";
import { view } from "../../ui/view.js";
import { accountCard } from "./accounts.js";
import { shortName } from "./documents.js";
import { isOwner } from "./identities.js";
import { CREATED, listHead, muted, report, rowButton, stateBadge } from "./parts.js";
import { showSecret } from "./secret.js";

/** @import {View} from "../../ui/view.js" */
/** @import {Identities, Key} from "./identities.js" */

const TEXTS = {
  user: "Two keys can be active at a time, so that one can replace the other.",
  account: "These keys may do everything in the account. Give people and programs the key of a user instead.",
};
const OWN_KEY = "You signed in with this key. Your sign-in will end, and you will need another key to come back.";

/** @param {Identities} identities */
export function keysPage(identities) {
  const load = () => admin("account/show", { account: identities.account || session().account_id });
  const render = (/** @type {import("./accounts.js").Account} */ account) => [
    keysCard(identities, { kind: "account", name: account.display_name }),
    accountCard(account),
  ];
  return [listHead(identities, "Keys"), session().mark ? view({ load, render }) : ownCards(identities)];
}

/** @param {Identities} identities */
function ownCards(identities) {
  const { arn, account_name, account_id, access_key, expires } = session();
  const signIn = facts([
    ["Signed in as", h("code", {}, arn)],
    ["Account id", account_id],
    ["Sign-in ends", time(expires)],
  ]);
  const keys = access_key
    ? keysCard(identities, isOwner() ? { kind: "account", name: account_name } : { kind: "user", name: shortName(arn) })
    : notice("info", "You signed in through a role or a directory, so you have no access keys of your own.");
  return [keys, card({ title: "Your sign-in" }, signIn)];
}

/**
 * @param {Identities} identities
 * @param {Parameters<typeof showSecret>[1]} owner
 */
export function keysCard(identities, owner) {
  const user = owner.kind === "user" ? owner.name : undefined;
  const keysTable = (/** @type {Key[]} */ keys) =>
    table("Access keys", keys, [
      { title: "Access key", cell: keyName },
      {
        title: "State",
        kind: "short",
        cell: (key) =>
          Date.parse(key.expires ?? "") < Date.now() ? badge("Expired", "warning") : stateBadge(key.state),
      },
      CREATED,
      {
        title: "Actions",
        kind: "actions",
        cell: (key) => identities.mayChange && keyButtons(identities, { key, user, shown }),
      },
    ]);
  /** @type {View} */
  const shown = view({
    load: () => identities.keys(user),
    render: (keys) => (keys.length > 0 ? keysTable(keys) : muted("No access keys yet.")),
    denied: (error) => problem(error, "Ask an administrator for a policy such as “Manage own access keys”."),
  });
  // A key may exist although its answer was lost.
  const create = async () => showSecret(await identities.createKey(user).finally(() => void shown.reload()), owner);
  const actions = identities.mayChange && button("Create key", create, { icon: "plus" });
  return card({ title: "Access keys", text: TEXTS[owner.kind], actions }, shown);
}

/** @param {Key} key */
function keyName(key) {
  return h(
    "span",
    { class: "row" },
    h("code", {}, key.access_key),
    key.access_key === session().access_key && badge("This sign-in", "info"),
    key.service_account && badge("Service account"),
    key.expires && h("span", { class: "hint" }, `until ${time(key.expires)}`),
  );
}

/**
 * @param {Identities} identities
 * @param {{key: Key, user?: string, shown: View}} parts
 */
function keyButtons(identities, { key, user, shown }) {
  const name = key.access_key;
  /** @type {(verb: string, action: () => unknown, effect: string) => HTMLElement} */
  const asking = (verb, action, effect) =>
    rowButton(verb, { name }, () => {
      const asked = confirmDialog(
        { title: `${verb} key ${name}?`, submit: `${verb} key`, action },
        name === session().access_key && notice("warning", OWN_KEY),
        h("p", {}, `Programs, sign-ins and share links that use this key stop working ${effect}.`),
      );
      return report(shown, `${verb}d ${name}.`, asked);
    });
  return [
    key.state === "active"
      ? asking("Disable", () => identities.setKeyState(key, false, user), "until it is enabled again")
      : rowButton("Enable", { name }, () => report(shown, `Enabled ${name}.`, identities.setKeyState(key, true, user))),
    asking("Delete", () => identities.removeKey(key, user), "for good"),
  ];
}
