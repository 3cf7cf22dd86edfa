// A bucket's replication rules.

import { session } from "../../api/session.js";
import { element, text } from "../../lib/xml.js";
import { documentSection } from "./editor.js";
import { has, put, switchField, textField, texts } from "./fields.js";
import { xmlRules } from "./rules.js";
import { describeRule, nameField, prefixField, statusField } from "./scope.js";

const MARKERS = "DeleteMarkerReplication/Status";
const EXISTING = "ExistingObjectReplication/Status";
const KMS = "SourceSelectionCriteria/SseKmsEncryptedObjects/Status";
const KMS_KEY = "Destination/EncryptionConfiguration/ReplicaKmsKeyID";

const destinationField = textField("Destination", "Destination/Bucket", {
  required: true,
  hint: "A bucket's name, or arn:aws:s3:REGION::BUCKET for a linked region.",
  parse: ([name]) => [name.includes(":") ? name : `arn:aws:s3:::${name.trim()}`],
});

export const replication = documentSection({
  title: "Replication",
  about: "Copies new versions to another bucket. Both buckets need versioning.",
  name: "replication",
  // S3 requires a role, which Cairn only stores.
  blank: () =>
    element("ReplicationConfiguration", element("Role", `arn:aws:iam::${session().account_id}:role/replication`)),
  removal: "DELETE",
  show: xmlRules({
    noun: "replication rule",
    none: "Nothing is copied from this bucket.",
    paths: ["Rule"],
    id: "ID",
    create: (root) => setKms(blankRule(root), ["Enabled"]),
    fields: [
      ...[destinationField, nameField, prefixField].map((field) => ({ ...field, fits: isWhole })),
      switchField("Copy existing objects too", EXISTING),
      switchField("Copy delete markers", MARKERS, { fits: (rule) => has(rule, "Filter") }),
      switchField("Copy objects with a KMS key (SSE-KMS)", KMS, { fits: isWhole, write: setKms }),
      textField("KMS key of their copies", KMS_KEY, {
        fits: isWhole,
        hint: "A key of the destination's owner. Disabling the original's key does not lock a copy with another key.",
      }),
      statusField,
    ],
    describe(rule) {
      const [, , , region, , bucket] = text(rule, "Destination/Bucket").split(":");
      const effects = [
        `copy to “${bucket}”${region && ` in ${region}`}`,
        isWhole(rule) && text(rule, KMS) !== "Enabled" && "leave out objects with a KMS key",
        text(rule, MARKERS) === "Enabled" && "include delete markers",
        !isWhole(rule) && "“cairn admin replication” may have set further prefixes and options",
      ];
      return describeRule(
        rule,
        effects,
        text(rule, EXISTING) === "Enabled" ? "New and existing objects" : "New objects",
      );
    },
  }),
});

/**
 * Returns whether the document holds the whole rule. A rule of `cairn admin` has options outside the document, and
 * loses them with a new name, filter or destination.
 * @param {Element} rule
 */
function isWhole(rule) {
  return !/^cairn-[0-9a-f]{16}$/.test(text(rule, "ID"));
}

/**
 * S3 copies objects with a KMS key only if the rule names a key for the copies.
 * @param {Element} rule
 * @param {string[]} status
 */
function setKms(rule, status) {
  put(rule, KMS, status);
  if (!has(rule, KMS_KEY)) put(rule, KMS_KEY, ["default"]);
  return rule;
}

/** @param {Element} root */
function blankRule(root) {
  const status = element("Status", "Enabled");
  // All rules must use the same schema, and the older one has no `Filter`.
  if (has(root, "Rule") && !has(root, "Rule/Filter")) return element("Rule", status, element("Prefix"));
  const priority = element("Priority", String(Math.max(0, ...texts(root, "Rule/Priority").map(Number)) + 1));
  const markers = element("DeleteMarkerReplication", element("Status", "Disabled"));
  return element("Rule", status, priority, element("Filter"), markers);
}
