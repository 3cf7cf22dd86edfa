// The rules that send a bucket's events to targets.

import { all, element, text } from "../../lib/xml.js";
import { blankRoot, documentSection } from "./editor.js";
import { boxesField, put, textField, texts } from "./fields.js";
import { xmlRules } from "./rules.js";

const FILTERS = "Filter/S3Key/FilterRule";
/** @type {import("./fields.js").Choices} */
const EVENTS = {
  "s3:ObjectCreated:*": "Created",
  "s3:ObjectRemoved:*": "Deleted",
  "s3:LifecycleExpiration:*": "Expired",
  "s3:ObjectTagging:*": "Tagged",
  "s3:ObjectAccessed:*": "Read",
};

export const notifications = documentSection({
  title: "Notifications",
  about: "Tells a webhook or a message broker about changes of objects.",
  name: "notification",
  blank: blankRoot("NotificationConfiguration"),
  removal: "PUT",
  show: xmlRules({
    noun: "notification",
    none: "The bucket sends no events.",
    paths: ["QueueConfiguration", "TopicConfiguration", "CloudFunctionConfiguration"],
    id: "Id",
    create: () => element("QueueConfiguration", element("Event", "s3:ObjectCreated:*")),
    fields: [
      textField("Name", "Id", { required: true }),
      textField("Target", "", {
        required: true,
        hint: "The name or ARN of a target from “cairn admin target add”. Saving sends it a test event.",
        read: (rule) => texts(rule, targetPath(rule)),
        write: (rule, [name]) =>
          put(rule, targetPath(rule), [name.includes(":") ? name : `arn:aws:sqs:::${name.trim()}`]),
      }),
      boxesField("Events", "Event", EVENTS),
      filterField("Prefix"),
      filterField("Suffix"),
    ],
    describe(rule) {
      const events = texts(rule, "Event").map((event) => EVENTS[event] ?? event);
      const filters = all(rule, FILTERS).map((filter) => `, for the ${kindOf(filter)} “${text(filter, "Value")}”`);
      const target = text(rule, targetPath(rule)).replace(/^arn:aws:.*:/, "");
      return { name: text(rule, "Id"), words: `Sends ${events.join(", ")} to “${target}”${filters.join("")}.` };
    },
  }),
});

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
