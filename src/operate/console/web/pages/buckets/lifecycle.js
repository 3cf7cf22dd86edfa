// A bucket's lifecycle rules.

import { count } from "../../lib/format.js";
import { all, element, text } from "../../lib/xml.js";
import { button } from "../../ui/button.js";
import { search } from "./document.js";
import { blankRoot, documentSection } from "./editor.js";
import { choiceField, has, numberField } from "./fields.js";
import { reviewRules, showTouched } from "./lifecycle-preview.js";
import { xmlRules } from "./rules.js";
import { describeRule, nameField, prefixField, statusField } from "./scope.js";

const CLASSES = ["", "STANDARD_IA", "INTELLIGENT_TIERING", "ONEZONE_IA", "GLACIER_IR", "GLACIER", "DEEP_ARCHIVE"];

/** @type {Record<string, (action: Element) => string | false>} */
const ACTIONS = {
  Transition: (action) => `move to ${text(action, "StorageClass")} ${when(action)}`,
  Expiration(action) {
    const markers = text(action, "ExpiredObjectDeleteMarker");
    return markers ? markers === "true" && "remove lone delete markers" : `delete ${when(action)}`;
  },
  NoncurrentVersionTransition: (action) => `move old versions to ${text(action, "StorageClass")} ${when(action)}`,
  NoncurrentVersionExpiration: (action) => `delete old versions ${when(action)}`,
  AbortIncompleteMultipartUpload: (action) => `end unfinished uploads ${when(action)}`,
};

const simpleMove = {
  half: true,
  fits: (/** @type {Element} */ rule) => all(rule, "Transition").length < 2 && !has(rule, "Transition/Date"),
};

export const lifecycle = documentSection({
  title: "Lifecycle",
  about: "Deletes objects, or moves them to a colder class, as they age.",
  name: "lifecycle",
  blank: blankRoot("LifecycleConfiguration"),
  removal: "DELETE",
  risks: (document) =>
    search(document, "Rule")
      .filter(coversBucket)
      .flatMap((rule) => [riskToObjects(rule), riskToOldVersions(rule)]),
  review: reviewRules,
  show: xmlRules({
    noun: "lifecycle rule",
    none: "Objects stay until somebody deletes them.",
    paths: ["Rule"],
    id: "ID",
    effect({ bucket, mayChange }, rule) {
      const label = `Show the objects of lifecycle rule ${text(rule, "ID")}`;
      return (
        mayChange && button("", () => showTouched(bucket, text(rule, "ID")), { kind: "quiet", icon: "search", label })
      );
    },
    create: () => element("Rule", element("Status", "Enabled"), element("Filter")),
    fields: [
      nameField,
      prefixField,
      choiceField(
        "Move to class",
        "Transition/StorageClass",
        Object.fromEntries(CLASSES.map((name) => [name, name || "Do not move"])),
        simpleMove,
      ),
      numberField("Move after (days)", "Transition/Days", { ...simpleMove, required: true, appliesTo: Boolean }),
      numberField("Delete objects after (days)", "Expiration/Days", {
        half: false,
        hint: "Empty means never. With versioning, the object becomes an old version.",
        fits: (rule) => has(rule, "Expiration/Days") || !has(rule, "Expiration"),
      }),
      numberField("Delete old versions after (days)", "NoncurrentVersionExpiration/NoncurrentDays"),
      numberField("Old versions to keep", "NoncurrentVersionExpiration/NewerNoncurrentVersions", {
        hint: "Needs “Delete old versions after”.",
      }),
      numberField("End unfinished uploads after (days)", "AbortIncompleteMultipartUpload/DaysAfterInitiation", {
        half: false,
      }),
      statusField,
    ],
    describe: (rule) =>
      describeRule(
        rule,
        Object.entries(ACTIONS).flatMap(([name, say]) => all(rule, name).map(say)),
      ),
  }),
});

/** @param {Element} action */
function when(action) {
  if (has(action, "Date")) return `from ${text(action, "Date").slice(0, 10)} on`;
  const days = text(action, "Days") || text(action, "NoncurrentDays") || text(action, "DaysAfterInitiation");
  const kept = text(action, "NewerNoncurrentVersions");
  return `after ${count(Number(days), "day")}${kept && `, except the newest ${kept}`}`;
}

/** @param {string} rule */
function coversBucket(rule) {
  const isNarrowed =
    search(rule, "Prefix|Tag|ObjectSizeLessThan").some(Boolean) || search(rule, "ObjectSizeGreaterThan").some(Number);
  return !isNarrowed && search(rule, "Status")[0] !== "Disabled";
}

/** @param {string} rule */
function riskToOldVersions(rule) {
  const [action] = search(rule, "NoncurrentVersionExpiration");
  if (!action) return false;
  const [[days], [kept]] = [search(action, "NoncurrentDays"), search(action, "NewerNoncurrentVersions")];
  const time = days ? `${count(Number(days), "day")} after it was replaced or deleted` : "at once";
  const rest = kept ? ` Each object keeps its newest ${count(Number(kept), "old version")}.` : "";
  return `This rule deletes every old version in the bucket for good, ${time}, existing versions too.${rest}`;
}

/** @param {string} rule */
function riskToObjects(rule) {
  const [due] = search(rule, "Expiration").flatMap((expiration) => search(expiration, "Days|Date"));
  if (!due) return false;
  const time = Number.isNaN(Number(due))
    ? `from ${due.slice(0, 10)} on`
    : `once it is ${count(Number(due), "day")} old`;
  const loss = "Unless versioning is on, they are gone for good.";
  return `This rule deletes every object in the bucket ${time}, existing objects too. ${loss}`;
}
