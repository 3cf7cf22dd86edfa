// The page of one policy: its document, its holders, and the question whether it works.

import { h } from "../../lib/dom.js";
import { go } from "../../lib/route.js";
import { button } from "../../ui/button.js";
import { confirmDialog } from "../../ui/dialog.js";
import { card, source } from "../../ui/layout.js";
import { view } from "../../ui/view.js";
import { builtInText } from "./documents.js";
import { editor } from "./editor.js";
import { explainCard } from "./explain.js";
import { detailHead, filteredTable, ifIamAllows, linkTo, muted, offered, report } from "./parts.js";

/** @typedef {(identities: import("./identities.js").Identities, name: string) => import("../../lib/dom.js").Child} Part */

/** @type {Part} */
export function policyPage(identities, name) {
  const [stored, builtIn] = [identities.policy(name), builtInText(name)];
  const around = (/** @type {HTMLElement} */ document) =>
    h(
      "div",
      { class: "columns" },
      document,
      h("div", { class: "stack" }, holdersCard(identities, name), explainCard(identities)),
    );
  const head = { title: "Policy", actions: offered(identities, "DeletePolicy", deleteButton(identities, name)) };
  return [
    detailHead(identities, { kind: "policy", name }),
    builtIn
      ? around(card({ title: "Policy", text: "A built-in policy cannot be changed." }, source("Document", builtIn)))
      : view({
          load: stored.read,
          render: (text) => around(card(head, editor(identities, { stored, text, action: "CreatePolicyVersion" }))),
        }),
  ];
}

/** @type {(...parameters: Parameters<Part>) => HTMLElement} */
function deleteButton(identities, name) {
  const list = { reload: () => go("access-policies", { account: identities.account }) };
  const ask = () =>
    confirmDialog(
      { title: `Delete policy ${name}?`, submit: "Delete policy", action: identities.policy(name).remove },
      h("p", {}, "The policy goes for good, with all its versions. A policy that is in use cannot be deleted."),
    );
  return button("Delete policy", () => report(list, `Deleted ${name}.`, ask()), { kind: "danger" });
}

/** @type {Part} */
function holdersCard(identities, name) {
  const shown = view({
    load: () => identities.holdersOf(name),
    render: (holders) =>
      holders.length > 0
        ? filteredTable("Attached to", holders, [
            { title: "Name", cell: (holder) => linkTo(identities, holder.kind, holder.name) },
            { title: "Kind", kind: "short", cell: (holder) => holder.kind },
          ])
        : muted("No user, group or role. Attach the policy on the page of one."),
  });
  return ifIamAllows("ListEntitiesForPolicy", card({ title: "Attached to" }, shown));
}
