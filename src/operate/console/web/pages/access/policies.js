// The list of an account's policies and of the built-in ones.

import { h } from "../../lib/dom.js";
import { go } from "../../lib/route.js";
import { card, empty } from "../../ui/layout.js";
import { view } from "../../ui/view.js";
import { BUILT_IN } from "./documents.js";
import { documentDialog } from "./editor.js";
import { CREATED, createButton, filteredTable, linkTo, listHead, muted, offered } from "./parts.js";

/** @param {import("./identities.js").Identities} identities */
export function policiesPage(identities) {
  const names = { title: "Name", cell: (/** @type {{name: string}} */ row) => linkTo(identities, "policy", row.name) };
  const own = view({
    load: identities.policies,
    render: (rows) =>
      rows.length > 0
        ? filteredTable("Policies", rows, [names, CREATED])
        : empty({ icon: "lock", title: "No policies yet", text: "A policy says what a user, group or role may do." }),
  });
  const entries = [...BUILT_IN].map(([name, actions]) =>
    h("div", {}, linkTo(identities, "policy", name), muted("Allows ", h("code", {}, actions.join(", ")))),
  );
  const builtIn = card(
    { title: "Built-in policies", text: "They cover the whole account. None of them administers the cluster." },
    h("div", { class: "columns" }, entries),
  );
  const create = async () => {
    const name = await documentDialog(identities, {
      title: "Create policy",
      create: (made) => identities.policy(made.name).create(made.text),
    });
    if (name) go("access-policy", { account: identities.account, name });
  };
  return [
    listHead(identities, "Policies", offered(identities, "CreatePolicy", createButton("policy", create))),
    own,
    builtIn,
  ];
}
