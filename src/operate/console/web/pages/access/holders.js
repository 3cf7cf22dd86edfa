// The lists of users, groups and roles.

import { h } from "../../lib/dom.js";
import { go } from "../../lib/route.js";
import { formDialog } from "../../ui/dialog.js";
import { badge, empty } from "../../ui/layout.js";
import { view } from "../../ui/view.js";
import { createUser } from "./create-user.js";
import { documentDialog } from "./editor.js";
import { CREATED, createButton, filteredTable, linkTo, listHead, muted, nameField, offered, TITLES } from "./parts.js";
import { TRUST_TEMPLATES } from "./templates.js";
import { WORDS } from "./through-iam.js";

/** @import {Details, Identities, Kind} from "./identities.js" */
/** @typedef {import("../../ui/table.js").Column<Details>} Column */

const PURPOSES = {
  user: "A user is a person or a program with its own keys. It may do only what a policy allows.",
  group: "A group gives its policies to all its members.",
  role: "A role has policies but no keys. Trusted users and single sign-on assume it for some hours.",
};

/**
 * @param {Identities} identities
 * @param {Kind} kind
 */
export function holdersPage(identities, kind) {
  const shown = view({
    load: () => identities.list(kind),
    render: (rows) =>
      rows.length > 0
        ? filteredTable(TITLES[kind], rows, columnsOf(identities, kind, rows[0]))
        : empty({ icon: "user", title: `No ${kind}s yet`, text: PURPOSES[kind] }),
  });
  const create = async () => {
    if (kind === "user") return createUser(identities).finally(() => void shown.reload());
    const name = await (kind === "group" ? createGroup : createRole)(identities);
    if (name) go(`access-${kind}`, { account: identities.account, name });
  };
  return [
    listHead(identities, TITLES[kind], offered(identities, `Create${WORDS[kind]}`, createButton(kind, create))),
    shown,
  ];
}

/** @type {(identities: Identities, kind: Kind, sample: Details) => Column[]} */
function columnsOf(identities, kind, sample) {
  /** @type {(title: string, items: (row: Details) => import("../../lib/dom.js").Child) => Column} */
  const column = (title, items) => ({
    title,
    cell(row) {
      const cell = h("span", { class: "row access-names" }, items(row));
      return cell.hasChildNodes() ? cell : muted("None");
    },
  });
  const name = column("Name", (row) => [
    linkTo(identities, kind, row.name),
    row.disabled && badge("Disabled", "warning"),
    row.mark && badge(`Marked ${row.mark}`, "info"),
  ]);
  if (!sample.policies) return [name, CREATED];
  const policies = column("Policies", ({ policies = [], inline_policies = [] }) => [
    policies.map((policy) => linkTo(identities, "policy", policy)),
    inline_policies.length > 0 && badge(`${inline_policies.length} inline`),
  ]);
  const groups = column("Groups", (row) => row.groups?.map((group) => linkTo(identities, "group", group)));
  const path = column("Path", (row) => row.arn.match(/\/(.*\/)?/)?.[0]);
  return [name, policies, kind === "user" ? groups : path, CREATED];
}

/** @param {Identities} identities */
async function createGroup(identities) {
  let name = "";
  const action = (/** @type {import("../../ui/form.js").Values} */ values) => {
    name = values.name.trim();
    return identities.create({ kind: "group", name });
  };
  return (await formDialog({ title: "Create group", submit: "Create group", action }, nameField())) && name;
}

/** @param {Identities} identities */
function createRole(identities) {
  return documentDialog(identities, {
    title: "Create role",
    purpose: "The trust policy below says who may assume the role. Attach the role's rights afterwards.",
    templates: TRUST_TEMPLATES,
    create: ({ name, text }) => identities.create({ kind: "role", name }, text),
  });
}
