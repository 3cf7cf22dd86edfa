// The tab of the access keys, and the card with the keys of one user or account.

import { admin } from "../../api/services.js";
import { session } from "../../api/session.js";
import { fill, h } from "../../lib/dom.js";
import { time } from "../../lib/format.js";
import { button } from "../../ui/button.js";
import { card, facts } from "../../ui/layout.js";
import { messageOf, notice } from "../../ui/notice.js";
import { view } from "../../ui/view.js";
import { accountCard } from "./accounts.js";
import { allKeysCard } from "./all-keys.js";
import { createKey } from "./create-key.js";
import { shortName } from "./documents.js";
import { isOwner, isPlainVisitor } from "./identities.js";
import { keyTable } from "./key-table.js";
import { createButton, ifIamAllows, listHead, MY_KEYS, muted } from "./parts.js";
import { addPublicKey } from "./public-key.js";

/** @import {View} from "../../ui/view.js" */
/** @import {Identities} from "./identities.js" */

const TEXTS = {
  user: "Two keys can be active at a time, so that one can replace the other.",
  account: "These keys may do everything in the account. Give people and programs the key of a user instead.",
};
const OF_MINIO = "Your new keys are service accounts, as on MinIO. They have your rights, but cannot manage keys here.";
const NO_KEYS =
  "You signed in through a role or a directory, which have no access keys. Programs get temporary keys from STS. " +
  "If you also have a user, sign in as that user without a role to manage its keys.";

/** @param {Identities} identities */
export function keysPage(identities) {
  if (!session().mark) return [listHead(identities, isPlainVisitor() ? MY_KEYS : "Keys"), ownCards(identities)];
  const actions = h("span", { class: "row" });
  const load = () => admin("account/show", { account: identities.account || session().account_id });
  const render = (/** @type {import("./accounts.js").Account} */ account) => {
    const { element, shown } = allKeysCard(identities, identities.account ? account : undefined);
    const { display_name: name, administrator } = account;
    const create = () => createKey(identities, { kind: "account", name, administrator }).finally(() => shown.reload());
    const add = () => addPublicKey(identities, { kind: "account", name }).finally(() => shown.reload());
    fill(actions, button("Add public key", add), createButton("key", create));
    return [element, accountCard(account)];
  };
  return [listHead(identities, "Keys", actions), view({ load, render })];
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
    : notice("info", NO_KEYS);
  return [keys, card({ title: "Your sign-in" }, signIn)];
}

/**
 * @param {Identities} identities
 * @param {import("./create-key.js").Owner} owner
 */
export function keysCard(identities, owner) {
  const user_name = owner.kind === "user" ? owner.name : undefined;
  const actions = h("span", { class: "row" });
  // A key may exist although its answer was lost.
  const create = () => createKey(identities, owner).finally(() => void shown.reload());
  const creator = button("Create key", create, { icon: "plus" });
  const adder = button("Add public key", () => addPublicKey(identities, owner).finally(() => void shown.reload()));
  const about = h("span", {}, TEXTS[owner.kind]);
  /** @type {View} */
  const shown = view({
    load: () => identities.keys(user_name),
    render({ keys, rights }) {
      if (!rights.create) creator.remove();
      else if (!creator.isConnected) fill(actions, creator);
      if (rights.create !== "All") adder.remove();
      else if (!adder.isConnected) creator.before(adder);
      fill(about, rights.create === "ServiceAccounts" ? OF_MINIO : TEXTS[owner.kind]);
      const rows = keys.map((key) => ({ ...key, user_name }));
      return [
        keys.length > 0 ? keyTable(rows, { identities, rights, shown }) : muted("No access keys yet."),
        !rights.create && identities.mayChange && whomToAsk("You may not create keys."),
      ];
    },
    denied(error) {
      if (messageOf(error).includes("IAM takes only")) {
        return notice(
          "info",
          "You signed in with a service account. To manage keys, sign in with the key of its owner.",
        );
      }
      fill(actions, ifIamAllows("CreateAccessKey", button("Create key", create, { icon: "plus" })));
      return whomToAsk("You may not see these keys.");
    },
  });
  return card({ title: "Access keys", text: about, actions }, shown);
}

/** @param {string} headline */
function whomToAsk(headline) {
  const advice = `Ask an administrator of the account ${session().account_name} for a key, or for the policy “Manage own access keys”.`;
  return notice("info", h("strong", {}, headline), h("p", {}, advice));
}
