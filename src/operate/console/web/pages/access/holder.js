// The page of one user, group or role.

import { isError } from "../../api/http.js";
import { session } from "../../api/session.js";
import { fill, h } from "../../lib/dom.js";
import { count, time } from "../../lib/format.js";
import { go } from "../../lib/route.js";
import { button } from "../../ui/button.js";
import { confirmDialog, formDialog } from "../../ui/dialog.js";
import { input } from "../../ui/form.js";
import { badge, card, facts } from "../../ui/layout.js";
import { notice, problem, toast } from "../../ui/notice.js";
import { view } from "../../ui/view.js";
import { editor } from "./editor.js";
import { explainCard } from "./explain.js";
import { attachedCard, inlineCard, membershipCard } from "./grants.js";
import { keysCard } from "./keys.js";
import { detailHead, linkTo, muted, offered, report } from "./parts.js";
import { TRUST_TEMPLATES } from "./templates.js";
import { WORDS } from "./through-iam.js";

/** @import {Child} from "../../lib/dom.js" */
/** @import {Values} from "../../ui/form.js" */
/** @import {Details, Holder, Identities} from "./identities.js" */

const LOSSES = {
  user: "The user goes for good, with all its access keys and inline policies.",
  group:
    "The group goes for good, with its inline policies. Its members stay, without the group's policies. Its denials no longer limit them.",
  role: "The role goes for good, with its inline policies. Its sessions end.",
};
const MARKS = {
  admin: "admin: its sessions administer the whole cluster.",
  viewer: "viewer: its sessions see the whole cluster.",
};

/** @type {(identities: Identities, holder: Holder) => Child} */
export function holderPage(identities, holder) {
  const { kind, name } = holder;
  // IAM grants each of these parts separately.
  const parts = () => [
    kind === "user" && keysCard(identities, { kind, name }),
    kind === "role" ? trustCard(identities, name) : membershipCard(identities, holder),
    h("div", { class: "columns access-pair" }, attachedCard(identities, holder), inlineCard(identities, holder)),
    explainCard(identities, holder),
  ];
  const shown = view({
    load: () => identities.show(holder),
    render: (details) => [summaryCard(identities, { kind, name: details.name }, details), parts()],
    denied: (error) => [problem(error), parts()],
  });
  return [detailHead(identities, holder), shown];
}

/** @type {(identities: Identities, holder: Holder, details: Details) => Child} */
function summaryCard(identities, holder, details) {
  const { kind } = holder;
  const { arn, created, boundary, disabled, mark } = details;
  const actions = identities.mayChange && [
    kind === "role" &&
      offered(
        identities,
        "PutRolePolicy",
        button("End sessions", () => endSessions(identities, holder)),
      ),
    // The visitor would lose the right to finish halfway.
    !isVisitor(identities, holder) &&
      offered(
        identities,
        `Delete${WORDS[kind]}`,
        button(`Delete ${kind}`, () => askToRemove(identities, holder), { kind: "danger" }),
      ),
  ];
  const noMark = session().mark ? "None" : "Only administrators see it.";
  const markHint = h(
    "p",
    { class: "hint" },
    "Set with ",
    h("code", {}, "cairn admin role mark"),
    ", only in the account named “root”.",
  );
  return card(
    { title: "Summary", actions },
    facts([
      ["ARN", h("code", {}, arn)],
      ["Created", time(created)],
      Boolean(disabled) && ["State", [badge("Disabled", "warning"), " Undo this with mc admin user enable."]],
      kind !== "group" && ["Permissions boundary", boundary ? linkTo(identities, "policy", boundary) : "None"],
      kind === "role" && ["Longest session", longestSession(identities, details)],
      kind === "role" && ["Cluster rights", [mark ? MARKS[mark] : noMark, markHint]],
    ]),
    mark &&
      notice(
        "info",
        "A role with cluster rights admits only the users and providers that its trust policy names one by one.",
      ),
  );
}

/** @type {(identities: Identities, role: string) => Child} */
function trustCard(identities, role) {
  const stored = identities.trust(role);
  return card(
    { title: "Trust policy", text: "Says who may assume the role. A change does not end running sessions." },
    view({
      load: stored.read,
      render: (text) =>
        editor(identities, { stored, text, templates: TRUST_TEMPLATES, action: "UpdateAssumeRolePolicy" }),
    }),
  );
}

/** @type {(identities: Identities, role: Details) => Child} */
function longestSession(identities, role) {
  let hours = Number(role.session_seconds_max) / 3600;
  const shown = h("span", { role: "status" }, count(hours, "hour"));
  const action = async (/** @type {Values} */ values) => {
    await identities.setLongestSession(role.name, Math.round(Number(values.hours) * 3600));
    hours = Number(values.hours);
    fill(shown, count(hours, "hour"));
  };
  const field = { name: "hours", type: "number", min: 1, max: 12, step: "any", required: true, hint: "1 to 12." };
  const change = () =>
    formDialog({ title: "Longest session", submit: "Save", action }, input("Hours", { ...field, value: `${hours}` }));
  return [
    shown,
    " ",
    offered(identities, "UpdateRole", button("Change", change, { kind: "quiet", label: "Change longest session" })),
  ];
}

/** @type {(identities: Identities, role: Holder) => Promise<void>} */
async function endSessions(identities, role) {
  const isDone = await confirmDialog(
    {
      title: `End the sessions of ${role.name}?`,
      submit: "End sessions",
      action: () => identities.endSessions(role.name),
    },
    isVisitor(identities, role) && notice("warning", "You signed in with this role. You will have to sign in again."),
    h("p", {}, identities.notes.endSessions),
    muted("Trusted callers can begin new sessions. After a leak, save a new trust policy first."),
  );
  if (!isDone) return;
  toast(`Ended the sessions of ${role.name}.`);
  go("access-role", { account: identities.account, name: role.name });
}

/** @type {(identities: Identities, holder: Holder) => Promise<void>} */
function askToRemove(identities, holder) {
  const { kind, name } = holder;
  const state = h("div");
  // The first request proves the right to delete, before anything else is taken away.
  const action = () =>
    identities.remove(holder).catch(async (error) => {
      if (!isError(error, "DeleteConflict", "EntityInUse")) throw error;
      await removeWithParts(identities, holder).catch((failure) => {
        fill(
          state,
          notice(
            "warning",
            `The ${kind} may be partly deleted, and its denials may no longer apply. Delete it again to finish.`,
          ),
        );
        throw failure;
      });
    });
  const asked = confirmDialog(
    { title: `Delete ${kind} ${name}?`, submit: `Delete ${kind}`, action },
    h("p", {}, LOSSES[kind], " Attached policies stay in the account."),
    state,
  );
  return report({ reload: () => go(`access-${kind}s`, { account: identities.account }) }, `Deleted ${name}.`, asked);
}

/**
 * Keys and members go first, so that nobody can use a part of the policies.
 * @type {(identities: Identities, holder: Holder) => Promise<void>}
 */
async function removeWithParts(identities, holder) {
  const { kind, name } = holder;
  if (kind === "user") {
    for (const key of (await identities.keys(name)).keys) await identities.removeKey(key, name);
  } else if (kind === "group") {
    for (const user of await identities.memberships(holder)) await identities.setMember({ user, group: name }, false);
  }
  await identities.strip?.(holder);
  await identities.remove(holder);
}

/** @type {(identities: Identities, holder: Holder) => boolean} */
function isVisitor({ account }, { kind, name }) {
  const [type, ...names] = session().arn.split("/");
  const own = { user: type.endsWith(":user") && names.at(-1), role: type.endsWith("role") && names[0], group: false };
  return !account && own[kind] === name;
}
