// Asks for the name and the expiry of a new access key, and shows its secret.

import { session } from "../../api/session.js";
import { h } from "../../lib/dom.js";
import { time } from "../../lib/format.js";
import { formDialog } from "../../ui/dialog.js";
import { input, select } from "../../ui/form.js";
import { notice } from "../../ui/notice.js";
import { controlOf, muted } from "./parts.js";
import { showSecret } from "./secret.js";

/** @import {Identities, KeyPair} from "./identities.js" */
/** @typedef {Parameters<typeof showSecret>[1] & {administrator?: boolean}} Owner */

const DAY_MILLISECONDS = 86_400_000;
/** @type {[days: number, text: string][]} */
const LIVES = [
  [1, "In 1 day"],
  [7, "In 7 days"],
  [30, "In 30 days"],
  [90, "In 90 days"],
  [365, "In 1 year"],
];
const [LONGEST, CHOSEN] = ["longest", "chosen"];
/** The server's limit. */
const NAME_CHARACTERS_MAX = 64;

/**
 * @param {Identities} identities
 * @param {Owner} owner
 */
export async function createKey(identities, owner) {
  const user = owner.kind === "user" ? owner.name : undefined;
  /** @type {KeyPair | undefined} */
  let made;
  const action = async (/** @type {import("../../ui/form.js").Values} */ values) => {
    const terms = termsOf(values);
    const pair = await identities.createKey(user, terms);
    // Behind a load balancer, a gateway of an earlier release ignores the expiry in a call to IAM.
    if (terms.expires && !pair.expires) {
      await identities.removeKey({ ...pair, state: "active", created: "" }, user);
      throw new Error("A key with an expiry needs a finished upgrade of the cluster.");
    }
    made = pair;
  };
  const [title, submit] = owner.administrator
    ? ["Create an administrator's key?", "Create administrator's key"]
    : [`Create a key of ${owner.kind} ${owner.name}`, "Create key"];
  await formDialog({ title, submit, action }, warningFor(owner), termFields());
  if (made) showSecret(made, owner);
}

export function termFields() {
  return [
    input("Name", { name: "name", maxlength: NAME_CHARACTERS_MAX, hint: "Optional. Say what uses the key: “laptop”." }),
    expiryFields(),
    muted("The name and the expiry cannot be changed later."),
  ];
}

/** @param {import("../../ui/form.js").Values} values of `termFields` */
export function termsOf(values) {
  return { name: values.name.trim(), expires: expiryOf(values) };
}

/** @param {Owner} owner */
export function warningFor({ kind, name, administrator }) {
  if (kind === "user") return false;
  const power = administrator
    ? "This key is an administrator's."
    : `This key may do everything in the account ${name}.`;
  const reach = administrator && "It controls the whole cluster, with all accounts and their data. ";
  const advice = h("p", {}, reach, "For a person or a program, create a user under “Users” instead.");
  return notice(administrator ? "warning" : "info", h("strong", {}, power), advice);
}

function expiryFields() {
  const { key_expires } = session();
  const lives = LIVES.filter(([days]) => !key_expires || after(days) <= Date.parse(key_expires));
  const choice = select(
    "Expires",
    { name: "life", hint: key_expires ? "You signed in with a key that expires. A new key cannot last longer." : "" },
    [
      [LONGEST, key_expires ? `With your key, on ${time(key_expires)}` : "Never"],
      ...lives.map(([days, text]) => /** @type {[string, string]} */ ([`${days}`, text])),
      [CHOSEN, "At a time that I choose"],
    ],
  );
  const moment = input("Time", { name: "moment", type: "datetime-local", hint: "In your time zone." });
  const follow = () => {
    moment.hidden = controlOf(choice).value !== CHOSEN;
    controlOf(moment).disabled = moment.hidden;
  };
  controlOf(moment).required = true;
  controlOf(choice).onchange = follow;
  follow();
  return [choice, moment];
}

/** @param {import("../../ui/form.js").Values} values */
function expiryOf({ life, moment }) {
  if (life === LONGEST) return undefined;
  return new Date(life === CHOSEN ? moment : after(Number(life))).toISOString();
}

/** @param {number} days */
function after(days) {
  return Date.now() + days * DAY_MILLISECONDS;
}
