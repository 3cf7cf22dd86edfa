// The cards that give a user, group or role its rights: memberships, attached policies and inline policies.

import { isError } from "../../api/http.js";
import { h } from "../../lib/dom.js";
import { button } from "../../ui/button.js";
import { confirmDialog, formDialog, showDialog } from "../../ui/dialog.js";
import { input, select } from "../../ui/form.js";
import { card } from "../../ui/layout.js";
import { view } from "../../ui/view.js";
import { BUILT_IN } from "./documents.js";
import { documentDialog, editor } from "./editor.js";
import { filteredTable, hideIfUseless, ifIamAllows, linkTo, muted, offered, report, rowButton } from "./parts.js";
import { WORDS } from "./through-iam.js";

/** @import {Child} from "../../lib/dom.js" */
/** @import {View} from "../../ui/view.js" */
/** @import {Holder, Identities, Kind} from "./identities.js" */
/** @typedef {(identities: Identities, holder: Holder) => Child} Card */
/**
 * @typedef {object} Relation
 * @property {Record<"title" | "field" | "add" | "remove", string>} words
 * @property {Record<"list" | "add" | "remove", string>} actions of IAM
 * @property {Kind | "policy"} kind of the listed names
 * @property {() => Promise<string[]>} present
 * @property {() => Promise<string[]>} candidates
 * @property {(name: string, isRelated: boolean) => Promise<unknown>} set
 */

/** @type {Card} */
export function membershipCard(identities, holder) {
  const isUser = holder.kind === "user";
  const kind = isUser ? "group" : "user";
  return relationCard(identities, holder, {
    words: isUser
      ? { title: "Groups", field: "Group", add: "Add to group", remove: "Leave" }
      : { title: "Members", field: "User", add: "Add member", remove: "Remove" },
    actions: { list: isUser ? "ListGroupsForUser" : "GetGroup", add: "AddUserToGroup", remove: "RemoveUserFromGroup" },
    kind,
    present: () => identities.memberships(holder),
    candidates: async () => (await identities.list(kind)).map((one) => one.name),
    set: (name, isMember) =>
      identities.setMember(isUser ? { user: holder.name, group: name } : { user: name, group: holder.name }, isMember),
  });
}

/** @type {Card} */
export function attachedCard(identities, holder) {
  const word = WORDS[holder.kind];
  return relationCard(identities, holder, {
    words: { title: "Attached policies", field: "Policy", add: "Attach policy", remove: "Detach" },
    actions: { list: `ListAttached${word}Policies`, add: `Attach${word}Policy`, remove: `Detach${word}Policy` },
    kind: "policy",
    present: () => identities.attached(holder),
    candidates: async () => [...(await identities.policies()).map((one) => one.name), ...BUILT_IN.keys()],
    set: (name, isAttached) => identities.setAttached(holder, name, isAttached),
  });
}

/** @type {Card} */
export function inlineCard(identities, holder) {
  const { inline } = identities;
  const [title, load] = ["Inline policies", () => identities.inlineNames(holder)];
  if (!inline) {
    const text = "To read or change them, sign in with a key of this account.";
    return card({ title, text }, namesView(title, { load, label: (name) => name, buttons: () => false }));
  }
  const word = WORDS[holder.kind];
  const edit = async (/** @type {string} */ name) => {
    const stored = inline(holder, name);
    const content = editor(identities, {
      stored,
      text: await stored.read(),
      action: `Put${word}Policy`,
      onSaved: () => dialog.close(),
    });
    const dialog = showDialog({ title: `Inline policy ${name}`, wide: true }, content);
  };
  const remove = (/** @type {string} */ name) =>
    confirmDialog(
      { title: `Delete inline policy ${name}?`, submit: "Delete policy", action: inline(holder, name).remove },
      h("p", {}, "Its document goes for good."),
    );
  const create = async (/** @type {{name: string, text: string}} */ { name, text }) => {
    const taken = (await load()).find((other) => other.toLowerCase() === name.toLowerCase());
    if (taken) throw new Error(`The inline policy “${taken}” exists already. Choose another name.`);
    await inline(holder, name).write(text);
  };
  /** @type {View} */
  const shown = namesView(title, {
    load,
    label: (name) => name,
    buttons: (name) => [
      ifIamAllows(
        `Get${word}Policy`,
        rowButton("Edit", { name }, () => edit(name)),
      ),
      ifIamAllows(
        `Delete${word}Policy`,
        rowButton("Delete", { name }, () => report(shown, `Deleted ${name}.`, remove(name))),
      ),
    ],
  });
  const add = () =>
    report(shown, "Added the policy.", documentDialog(identities, { title: "Add inline policy", create }));
  const actions = ifIamAllows(`Put${word}Policy`, button("Add inline policy", add, { icon: "plus" }));
  return hideIfUseless([`List${word}Policies`, `Put${word}Policy`], card({ title, actions }, shown));
}

/** @type {(identities: Identities, holder: Holder, relation: Relation) => Child} */
function relationCard(identities, holder, relation) {
  const { words, actions, kind, present, set } = relation;
  const changed = `Changed the ${words.title.toLowerCase()} of ${holder.name}.`;
  const remove = (/** @type {string} */ name) =>
    confirmDialog(
      { title: `${words.remove} ${name}?`, submit: words.remove, action: () => set(name, false) },
      h("p", {}, `The rights of ${kind === "user" ? name : holder.name} change within 5 seconds.`),
    );
  /** @type {View} */
  const shown = namesView(words.title, {
    load: present,
    label: (name) => linkTo(identities, kind, name),
    buttons: (name) =>
      offered(
        identities,
        actions.remove,
        rowButton(words.remove, { name }, () => report(shown, changed, remove(name))),
      ),
  });
  const add = button(words.add, () => report(shown, changed, askToAdd(relation)), { icon: "plus" });
  const made = card({ title: words.title, actions: offered(identities, actions.add, add) }, shown);
  return hideIfUseless([actions.list, actions.add], made);
}

/** @param {Relation} relation */
async function askToAdd({ words, kind, present, candidates, set }) {
  const free = await Promise.all([candidates(), present()]).then(
    ([names, taken]) => names.filter((name) => !taken.includes(name)),
    (error) => (isError(error, 403) ? null : Promise.reject(error)),
  );
  if (free?.length === 0) {
    showDialog({ title: words.add }, muted(`No ${kind} is left to choose. Create one first.`));
    return false;
  }
  const field = { name: "name", required: true, hint: kind === "policy" ? "Built-in policies begin with aws/." : "" };
  return formDialog(
    { title: words.add, submit: words.add, action: ({ name }) => set(name.trim(), true) },
    // A visitor who may not list the names types one.
    free
      ? select(
          words.field,
          field,
          ["", ...free].map((name) => [name, name || "Choose…"]),
        )
      : input(words.field, field),
  );
}

/**
 * @param {string} title
 * @param {{load: () => Promise<string[]>} & Record<"label" | "buttons", (name: string) => Child>} parts
 */
function namesView(title, { load, label, buttons }) {
  const render = (/** @type {string[]} */ names) => {
    const rows = names.map((name) => ({ name }));
    if (rows.length === 0) return muted(`No ${title.toLowerCase()}.`);
    return filteredTable(title, rows, [
      { title: "Name", cell: ({ name }) => label(name) },
      { title: "Actions", kind: "actions", cell: ({ name }) => buttons(name) },
    ]);
  };
  return view({ load, render });
}
