// Answers "may this user do that?" with the deciding statement.

import { fill, h } from "../../lib/dom.js";
import { indented } from "../../lib/json.js";
import { edited, form, input, select, textArea } from "../../ui/form.js";
import { card, source } from "../../ui/layout.js";
import { notice } from "../../ui/notice.js";
import { controlOf, ifIamAllows, muted, suggesting } from "./parts.js";

/** @import {Values} from "../../ui/form.js" */
/** @import {Holder, Identities, Kind} from "./identities.js" */

const ACTIONS = ["GetObject", "PutObject", "DeleteObject", "ListBucket", "ListAllMyBuckets", "CreateBucket"];

/**
 * @param {Identities} identities
 * @param {Holder} [holder] without one, the card asks for it
 */
export function explainCard(identities, holder) {
  const answer = h("div", { class: "stack access-answer", role: "status" });
  const action = async (/** @type {Values} */ values) => {
    fill(answer);
    const who = holder ?? { kind: /** @type {Kind} */ (values.kind), name: values.name.trim() };
    const question = questionOf(values);
    const { allowed, reason, statement } = await identities.explain(who, question);
    // The verdict holds even if the visitor may not read the policy.
    const text = await statement?.catch(() => "");
    const headline = allowed ? `Allowed: ${who.name} may` : `Denied: ${who.name} may not`;
    fill(
      answer,
      notice(
        allowed ? "good" : "bad",
        h("strong", {}, `${headline} do ${question.action} on ${question.resource}`),
        h("p", {}, `Reason: ${reason}.`),
      ),
      text ? source("Deciding statement", indented(text)) : statement && muted("Your sign-in cannot read its text."),
    ).scrollIntoView({ block: "nearest" });
  };
  const fields = [
    !holder && holderFields(identities),
    suggesting(input("Action", { name: "action", value: "s3:GetObject", required: true }), async () =>
      ACTIONS.map((name) => `s3:${name}`),
    ),
    input("Resource", { name: "resource", required: true, hint: "bucket, bucket/key, an ARN or *" }),
  ];
  const conditions = textArea("Condition values", {
    name: "context",
    rows: 2,
    hint: "One a line: aws:SourceIp=10.0.0.7",
  });
  const more = h("details", {}, h("summary", {}, "Conditions"), conditions);
  const head = { title: `May this ${holder?.kind ?? "user"} do that?`, text: identities.notes.explain };
  const question = form({ submit: "Check", action }, h("div", { class: "fields" }, fields), more);
  return ifIamAllows("SimulatePrincipalPolicy", card(head, question, answer));
}

/** @param {Identities} identities */
function holderFields(identities) {
  const kind = select(
    "Kind",
    { name: "kind" },
    ["User", "Group", "Role"].map((word) => [word.toLowerCase(), word]),
  );
  const names = async () => (await identities.list(/** @type {Kind} */ (controlOf(kind).value))).map((one) => one.name);
  return [kind, suggesting(input("Name", { name: "name", required: true }), names)];
}

/** @param {Values} values */
function questionOf(values) {
  const lines = values.context.split("\n").filter((line) => line.trim());
  const context = lines.map((line) => {
    const pair = line.trim().match(/^(.+?)\s*=\s*(.*)$/s);
    if (!pair) throw new Error(`Write the condition “${line}” as KEY=VALUE.`);
    return pair.slice(1);
  });
  const typed = edited(values.resource).replace(/^s3:\/\//, "");
  const resource = typed === "*" || typed.startsWith("arn:") ? typed : `arn:aws:s3:::${typed}`;
  return { action: values.action.trim(), resource, context };
}
