// A table of access keys, with the buttons that change them.

import { session } from "../../api/session.js";
import { h } from "../../lib/dom.js";
import { time } from "../../lib/format.js";
import { confirmDialog } from "../../ui/dialog.js";
import { badge } from "../../ui/layout.js";
import { notice } from "../../ui/notice.js";
import { table } from "../../ui/table.js";
import { CREATED, report, rowButton, stateBadge } from "./parts.js";
import { showOciConfig } from "./public-key.js";

/** @import {Column} from "../../ui/table.js" */
/** @import {Identities, Key, KeyRights, Reach} from "./identities.js" */
/** @typedef {Key & {user_name?: string | null, account?: string, administrator?: boolean, owner_disabled?: boolean}} Row */
/** @typedef {{identities: Identities, rights: KeyRights, shown: {reload: () => unknown}}} Place */

const OWN_KEY = "You signed in with this key. Your sign-in will end, and you will need another key to come back.";
const USERS = "Programs, sign-ins and share links that use this key";
const SOON_MILLISECONDS = 7 * 86_400_000;

/**
 * @param {Row[]} keys
 * @param {Place} place
 * @param {Column<Row>} [owner] takes the place of the time of creation
 */
export function keyTable(keys, place, owner) {
  const hasUses = Boolean(place.rights.lastUse);
  /** @type {(Column<Row> | false | undefined)[]} */
  const columns = [
    { title: "Key", cell: keyName },
    owner,
    { title: "State", kind: "short", cell: stateOf },
    { title: "Expires", kind: "short", cell: (key) => (key.expires ? time(key.expires) : faint("Never")) },
    hasUses && { title: "Last use", kind: "short", cell: lastUse },
    !owner && { ...CREATED, kind: "short" },
    { title: "Actions", kind: "actions", cell: (key) => keyButtons(key, place) },
  ];
  const shown = table(
    "Access keys",
    keys,
    columns.filter((column) => !!column),
  );
  const unknown = keys.some((key) => !key.last_used && !key.never_used);
  const note = [
    "A use is recorded at most every 15 minutes.",
    unknown &&
      " “Unknown” means no record, but the key may have been used before the records began, or in another region.",
  ];
  return [shown, hasUses && h("p", { class: "hint" }, note)];
}

/** @param {Row} key */
function keyName(key) {
  return [
    key.name && h("strong", { class: "name access-key-name" }, key.name),
    h(
      "span",
      { class: "row access-names" },
      h("code", {}, key.fingerprint || key.access_key),
      key.access_key === session().access_key && badge("This sign-in", "info"),
      key.administrator && badge("Administrator"),
      key.service_account && badge("Service account"),
      key.fingerprint && badge("Public key"),
    ),
  ];
}

/** @param {Row} key */
function stateOf({ state, expired, expires, owner_disabled }) {
  if (expired) return badge("Expired", "bad");
  if (state !== "active") return stateBadge(state);
  if (owner_disabled) return badge("Owner disabled", "warning");
  return Date.parse(expires ?? "") - Date.now() < SOON_MILLISECONDS
    ? badge("Expires soon", "warning")
    : stateBadge(state);
}

/** @param {Row} key */
function lastUse({ last_used, never_used }) {
  return last_used ? time(last_used) : faint(never_used ? "Never" : "Unknown");
}

/** @param {string} text */
function faint(text) {
  return h("span", { class: "muted" }, text);
}

/** @type {(key: Row, place: Place) => import("../../lib/dom.js").Child} */
function keyButtons(key, { identities, rights, shown }) {
  const name = key.fingerprint || key.access_key;
  const user = key.user_name ?? undefined;
  const reaches = (/** @type {Reach} */ reach) => reach === "All" || (Boolean(reach) && key.service_account);
  /** @type {(verb: string, action: () => unknown, effect: string) => HTMLElement} */
  const asking = (verb, action, effect) =>
    rowButton(verb, { name }, () => {
      const asked = confirmDialog(
        { title: `${verb} key ${key.name ? `“${key.name}” (${name})` : name}?`, submit: `${verb} key`, action },
        name === session().access_key && notice("warning", OWN_KEY),
        h("p", {}, key.expired ? "The key has expired, so nothing can use it." : `${USERS} stop working ${effect}.`),
        key.last_used && h("p", { class: "muted" }, `Its last recorded use was on ${time(key.last_used)}.`),
      );
      return report(shown, `${verb}d ${name}.`, asked);
    });
  const until = rights.update === "All" ? "until it is enabled again" : "until an administrator enables it";
  const enable = () => report(shown, `Enabled ${name}.`, identities.setKeyState(key, true, user));
  const toggle =
    key.state === "active"
      ? reaches(rights.update) && asking("Disable", () => identities.setKeyState(key, false, user), until)
      : rights.update === "All" && rowButton("Enable", { name }, enable);
  const settings = async () => {
    const config = await identities.ociConfig(key, { account: key.account, user });
    if (!config) throw new Error("The key was deleted meanwhile.");
    showOciConfig(config);
  };
  return [
    key.fingerprint && rowButton("Settings", { name }, settings),
    !key.expired && toggle,
    reaches(rights.delete) && asking("Delete", () => identities.removeKey(key, user), "for good"),
  ];
}
