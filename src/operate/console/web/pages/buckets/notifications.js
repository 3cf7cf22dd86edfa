// The rules that send a bucket's events to targets, and whether the events arrive.

import { isError } from "../../api/http.js";
import { admin } from "../../api/services.js";
import { session } from "../../api/session.js";
import { h } from "../../lib/dom.js";
import { href } from "../../lib/route.js";
import { all, element, text } from "../../lib/xml.js";
import { formDialog } from "../../ui/dialog.js";
import { input, select } from "../../ui/form.js";
import { facts } from "../../ui/layout.js";
import { messageOf } from "../../ui/notice.js";
import { deliveryBadge, deliveryTroubles, testTarget } from "../services/delivery.js";
import {
  adminButton,
  filled,
  listIfAllowed,
  refreshable,
  refreshButton,
  rowButton,
  secretInput,
} from "../services/parts.js";
import { blankRoot, documentSection, draft, save } from "./editor.js";
import { bind, boxesField, put, textField, texts } from "./fields.js";
import { xmlRules } from "./rules.js";

/** @import {Backlog, Target} from "../services/delivery.js" */
/** @import {Editor} from "./editor.js" */

const PATHS = ["QueueConfiguration", "TopicConfiguration", "CloudFunctionConfiguration"];
const FILTERS = "Filter/S3Key/FilterRule";
/** @type {import("./fields.js").Choices} */
const EVENTS = {
  "s3:ObjectCreated:*": "Created",
  "s3:ObjectRemoved:*": "Deleted",
  "s3:LifecycleExpiration:*": "Expired",
  "s3:ObjectTagging:*": "Tagged",
  "s3:ObjectAccessed:*": "Read",
};
const SELECTION_FIELDS = [boxesField("Events", "Event", EVENTS), filterField("Prefix"), filterField("Suffix")];
const ASK_FOR_A_TARGET =
  "Only an administrator can add a webhook or a broker, under Services. Ask for a target that your account may use.";

export const notifications = documentSection({
  title: "Notifications",
  about: "Tells a webhook or a message broker about changes of objects.",
  name: "notification",
  blank: blankRoot("NotificationConfiguration"),
  removal: "PUT",
  show(editor) {
    if (!session().mark)
      return [ruleList(editor, null), editor.mayChange && h("p", { class: "hint" }, ASK_FOR_A_TARGET)];
    const unlessDenied = (/** @type {unknown} */ error) => (isError(error, 403) ? null : Promise.reject(error));
    const load = (/** @type {AbortSignal} */ signal) =>
      Promise.all([listIfAllowed("target/list", signal), admin("target/status", {}, { signal }).catch(unlessDenied)]);
    return refreshable(load, ([list, status], refresh) => [
      ruleList(editor, list?.targets ?? null),
      status && deliveries(editor, { ...status, targets: list?.targets }, refresh),
      h(
        "div",
        { class: "row" },
        list && editor.mayChange && adminButton("Add webhook", () => addWebhook(editor), { icon: "plus" }),
        h("a", { href: href("services-targets") }, "All targets"),
      ),
    ]);
  },
});

/**
 * @param {Editor} editor
 * @param {Target[] | null} targets null if the visitor may not list them
 */
function ruleList(editor, targets) {
  return xmlRules({
    noun: "notification",
    none: "The bucket sends no events.",
    paths: PATHS,
    id: "Id",
    create: newRule,
    fields: [textField("Name", "Id", { required: true }), targetField(targets), ...SELECTION_FIELDS],
    describe(rule) {
      const events = texts(rule, "Event").map((event) => EVENTS[event] ?? event);
      const filters = all(rule, FILTERS).map((filter) => `, for the ${kindOf(filter)} “${text(filter, "Value")}”`);
      const target = nameOf(text(rule, targetPath(rule)));
      return { name: text(rule, "Id"), words: `Sends ${events.join(", ")} to “${target}”${filters.join("")}.` };
    },
  })(editor);
}

function newRule() {
  return element("QueueConfiguration", element("Event", "s3:ObjectCreated:*"));
}

/** Returns the name of a target as the admin API knows it. @param {string} arn */
function nameOf(arn) {
  return arn.replace(/^arn:aws:.*:|^arn:minio:sqs:[^:]*:/, "");
}

/**
 * Finds a rule's target. In MinIO's ARN, the kind may follow the name.
 * @param {Target[]} targets
 * @param {string} name
 */
function findTarget(targets, name) {
  return targets.find((one) => one.name === name) ?? targets.find((one) => `${one.name}:${one.kind}` === name);
}

/** @param {Target[] | null} targets */
function targetField(targets) {
  const own = ["*", session().account_name];
  const usable = (targets ?? []).filter(({ accounts }) => accounts.some((account) => own.includes(account)));
  const advice = targets ? "Close this dialog, and choose “Add webhook”." : ASK_FOR_A_TARGET;
  const typed = textField("Target", "", {
    required: true,
    hint: targets
      ? `This account has no target yet. ${advice}`
      : "The name or ARN of a target. Saving sends it a test event.",
    read: (rule) => texts(rule, targetPath(rule)),
    write(rule, [name]) {
      if (/^\s*https?:/i.test(name)) throw new Error(`A URL is no target. ${advice}`);
      put(rule, targetPath(rule), [name.includes(":") ? name : `arn:aws:sqs:::${name.trim()}`]);
    },
  });
  if (usable.length === 0) return typed;
  /** @type {typeof typed.control} */
  const control = (name, [value]) => {
    const present = value ? findTarget(usable, nameOf(value)) : undefined;
    /** @type {[string, string][]} */
    const choices = usable.map((one) => [one === present ? value : one.arn, `${one.name} (${one.endpoint})`]);
    if (value && !present) choices.unshift([value, value]);
    return select("Target", { name, value, hint: "Saving sends it a test event." }, choices);
  };
  return { ...typed, control };
}

/**
 * @param {Editor} editor
 * @param {{backlogs: Backlog[], left_out: number, targets?: Target[]}} status
 * @param {import("../services/parts.js").Refresh} refresh
 */
function deliveries(editor, { backlogs, left_out, targets }, refresh) {
  const own = backlogs.filter(({ bucket }) =>
    [editor.bucket, `${session().namespace}:${editor.bucket}`].includes(bucket),
  );
  const rules = PATHS.flatMap((path) => all(draft(editor), path));
  const names = rules.map((rule) => nameOf(text(rule, targetPath(rule))).replace(/^NS:.*/s, "NS:"));
  const lines = [...new Set(names)].map((name) => {
    const target = targets && findTarget(targets, name);
    const alike = own.filter((one) => one.target === name || one.target === name.replace(/:\w+$/, ""));
    const isGone = targets && !target && name !== "NS:";
    const state = isGone ? "The target does not exist, so the events are dropped." : deliveryBadge(alike, left_out > 0);
    const test = target && rowButton("Test", target.name, () => testTarget(target.name));
    return /** @type {[string, HTMLElement]} */ ([name, h("div", { class: "row" }, state, test)]);
  });
  const head = h("div", { class: "row" }, h("h3", {}, "Delivery"), refreshButton(refresh));
  return [lines.length > 0 && [head, facts(lines)], deliveryTroubles(own, refresh)];
}

/**
 * Adds a target and its rule in one step. If a step fails, the target is removed again, so the form can be corrected.
 * @param {Editor} editor
 */
function addWebhook(editor) {
  const { controls, apply } = bind(SELECTION_FIELDS, newRule());
  /** @type {Parameters<typeof formDialog>[0]["action"]} */
  const action = async ({ name, url, secret }, data) => {
    const settings = {
      kind: "webhook",
      endpoint: url.trim(),
      accounts: [session().account_name],
      ...filled({ secret }),
    };
    /** @type {Target} */
    const target = await admin("target/add", { name: name.trim(), settings });
    try {
      // Unlike the test that comes with a rule, this one tells why it fails.
      await admin("target/test", { name: target.name });
      await save(editor, (current) => {
        const root = draft(editor, current);
        const rule = root.appendChild(newRule());
        rule.append(element("Id", target.name), element("Queue", target.arn));
        apply(rule, data);
        return root;
      });
    } catch (error) {
      await admin("target/remove", { name: target.name }).catch(() => {
        throw new Error(`${messageOf(error)} The target ${target.name} stays. You find it under Services.`);
      });
      throw error;
    }
  };
  return formDialog(
    { title: "Add webhook", submit: "Test and save", action },
    input("Name", { name: "name", required: true, hint: "For the target and its rule: letters, digits and _-." }),
    input("URL", {
      name: "url",
      required: true,
      hint: "It gets a POST for each event, and must answer with a 2xx status.",
    }),
    secretInput("Token", { name: "secret", hint: "Optional. It is sent as a bearer token, and never shown again." }),
    controls,
  );
}

/** @param {Element} rule */
function targetPath(rule) {
  return rule.localName.replace("Configuration", "");
}

/** @param {Element} filter */
function kindOf(filter) {
  return text(filter, "Name").toLowerCase();
}

/** @param {"Prefix" | "Suffix"} label */
function filterField(label) {
  const kind = label.toLowerCase();
  return textField(label, "", {
    half: true,
    read: (rule) => all(rule, FILTERS).flatMap((filter) => (kindOf(filter) === kind ? text(filter, "Value") : [])),
    write(rule, values) {
      const others = all(rule, FILTERS).filter((filter) => kindOf(filter) !== kind);
      const own = values.map((value) => [element("Name", kind), element("Value", value)]);
      put(rule, FILTERS, [...others.map((filter) => [...filter.children]), ...own]);
    },
  });
}
