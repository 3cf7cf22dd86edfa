// The pages of Access. Each takes `account`, and the page of one user, group, role or policy also takes `name`.

import { h } from "../../lib/dom.js";
import { href } from "../../lib/route.js";
import { empty, pageHead } from "../../ui/layout.js";
import { accountsPage } from "./accounts.js";
import { holderPage } from "./holder.js";
import { holdersPage } from "./holders.js";
import { identitiesOf, isPlainVisitor } from "./identities.js";
import { keysPage } from "./keys.js";
import { policiesPage } from "./policies.js";
import { policyPage } from "./policy.js";

/** @typedef {(identities: import("./identities.js").Identities, name: string) => import("../../lib/dom.js").Child} Show */

export const ACCESS_PAGES = {
  // Most users may list nothing, so they begin with their own keys.
  access: page((identities) => (isPlainVisitor() ? keysPage(identities) : holdersPage(identities, "user"))),
  "access-users": page((identities) => holdersPage(identities, "user")),
  "access-groups": page((identities) => holdersPage(identities, "group")),
  "access-roles": page((identities) => holdersPage(identities, "role")),
  "access-policies": page(policiesPage),
  "access-keys": page(keysPage),
  "access-accounts": page(accountsPage),
  "access-user": namedPage((identities, name) => holderPage(identities, { kind: "user", name })),
  "access-group": namedPage((identities, name) => holderPage(identities, { kind: "group", name })),
  "access-role": namedPage((identities, name) => holderPage(identities, { kind: "role", name })),
  "access-policy": namedPage(policyPage),
};

/** @param {Show} show */
function page(show) {
  return (/** @type {URLSearchParams} */ query) => {
    const identities = identitiesOf(query.get("account") ?? "");
    if (identities) return show(identities, query.get("name") ?? "");
    return deadEnd({ icon: "lock", title: "This is another account", text: "Only administrators can open it." });
  };
}

/** @param {Show} show */
function namedPage(show) {
  const incomplete = () => deadEnd({ icon: "search", title: "The address has no name", text: "It may be cut off." });
  return page((identities, name) => (name ? show(identities, name) : incomplete()));
}

/** @param {Parameters<typeof empty>[0]} parts */
function deadEnd(parts) {
  const action = h("a", { class: "button", href: href("access") }, "Show your account");
  return [pageHead({ title: "Access" }), empty({ ...parts, action })];
}
