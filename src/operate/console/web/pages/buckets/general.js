// The settings for versioning, lock, encryption and tags.

import { LOCK_IS_FINAL } from "../../lib/bucket.js";
import { count } from "../../lib/format.js";
import { element, text } from "../../lib/xml.js";
import { badge } from "../../ui/layout.js";
import { notice } from "../../ui/notice.js";
import { readDocument, search } from "./document.js";
import { blankRoot, documentSection, singleForm } from "./editor.js";
import { choiceField, has, keepEmpty, numberField, put, switchField, textField, texts } from "./fields.js";
import { xmlRules } from "./rules.js";

const RETENTION = "Rule/DefaultRetention";
const ENCRYPTION = "Rule/ApplyServerSideEncryptionByDefault";
const BLOCKED = "Rule/BlockedEncryptionTypes/EncryptionType";

export const versioning = documentSection({
  title: "Versioning",
  about: "Keeps the old version when an object is replaced or deleted.",
  name: "versioning",
  blank: blankRoot("VersioningConfiguration"),
  async review(bucket, next) {
    if (search(next, "Status")[0] !== "Suspended") return null;
    const rules = await readDocument(bucket, "lifecycle").catch(() => null);
    const expires = (/** @type {string} */ rule) =>
      search(rule, "Status")[0] === "Enabled" && search(rule, "Expiration").some((due) => search(due, "Days|Date")[0]);
    if (rules && !search(rules.text, "Rule").some(expires)) return null;
    const subject = rules ? "A lifecycle rule expires objects." : "The console cannot read the lifecycle rules.";
    const effect =
      "While versioning is suspended, an expiry deletes new objects for good, and does not only hide them.";
    return notice("warning", `${subject} ${effect}`);
  },
  show: singleForm({
    note: "Once versioning is on, it can only be suspended. Old versions take space until you or a rule delete them.",
    fields: [choiceField("State", "Status", { Enabled: "On", Suspended: "Suspended" })],
    describe(root) {
      if (!has(root, "Status")) return [badge("Off"), " A replaced or deleted object is gone for good."];
      if (text(root, "Status") === "Suspended") {
        return [badge("Suspended", "warning"), " Old versions stay, but new writes replace each other."];
      }
      const excluded = [...texts(root, "ExcludedPrefixes/Prefix"), ...(has(root, "ExcludeFolders") ? ["folders"] : [])];
      return [
        badge("On", "good"),
        " Every version is kept.",
        excluded.length > 0 && ` Excluded: ${excluded.join(", ")}`,
      ];
    },
  }),
});

export const lock = documentSection({
  title: "Object lock",
  about: "Protects versions from deletion for a set time.",
  name: "object-lock",
  blank: blankRoot("ObjectLockConfiguration"),
  risks(document) {
    const [[days], [years]] = [search(document, "Days"), search(document, "Years")];
    return [
      document && LOCK_IS_FINAL,
      search(document, "Mode").includes("COMPLIANCE") &&
        (days || years) &&
        `Nobody can delete a new version for ${period({ days, years })}, not even an administrator. ` +
          "A later change of this setting does not free those versions.",
    ];
  },
  show: singleForm({
    note: "Saving turns object lock on. Versioning must be on first.",
    fields: [
      choiceField("Default retention", `${RETENTION}/Mode`, {
        "": "None",
        GOVERNANCE: "Governance: a special right can lift it",
        COMPLIANCE: "Compliance: nobody can lift it",
      }),
      numberField("Days", `${RETENTION}/Days`, { appliesTo: Boolean }),
      numberField("Or years", `${RETENTION}/Years`, { appliesTo: Boolean }),
    ],
    complete: (root) => put(root, "ObjectLockEnabled", ["Enabled"]),
    describe(root) {
      if (!has(root, "ObjectLockEnabled")) return [badge("Off"), " Versions cannot be locked."];
      const [mode, days, years] = ["Mode", "Days", "Years"].map((name) => text(root, `${RETENTION}/${name}`));
      const words = mode ? `for ${period({ days, years })}, in ${mode.toLowerCase()} mode` : "only on request";
      return [badge("On", "good"), ` New versions are locked ${words}.`];
    },
  }),
});

/** @param {{days?: string, years?: string}} retention */
function period({ days, years }) {
  return days ? count(Number(days), "day") : count(Number(years), "year");
}

export const encryption = documentSection({
  title: "Encryption",
  about: "The default for new objects. Existing objects stay as they are.",
  name: "encryption",
  blank: blankRoot("ServerSideEncryptionConfiguration"),
  removal: "DELETE",
  show: singleForm({
    fields: [
      choiceField("Default encryption", `${ENCRYPTION}/SSEAlgorithm`, {
        "": "None",
        AES256: "The cluster's key (SSE-S3)",
        "aws:kms": "A KMS key (SSE-KMS)",
        "aws:kms:dsse": "A KMS key, two layers (DSSE-KMS)",
      }),
      textField("KMS key", `${ENCRYPTION}/KMSMasterKeyID`, {
        hint: "Empty means the account's key “default”. Uploads fail if the named key is missing.",
        appliesTo: (algorithm) => algorithm.startsWith("aws:kms"),
      }),
      switchField("Refuse keys that clients bring (SSE-C)", BLOCKED, { on: "SSE-C", off: "NONE" }),
    ],
    describe(root) {
      const [algorithm, name] = [text(root, `${ENCRYPTION}/SSEAlgorithm`), text(root, `${ENCRYPTION}/KMSMasterKeyID`)];
      const key = algorithm === "AES256" ? "the cluster's key" : `the KMS key “${name || "default"}”`;
      const state = algorithm
        ? [badge("On", "good"), ` New objects are encrypted ${algorithm.endsWith("dsse") ? "twice " : ""}with ${key}.`]
        : [badge("No default"), " The upload or the server's settings decide."];
      return [state, text(root, BLOCKED) === "SSE-C" && " Keys that clients bring are refused."];
    },
  }),
});

export const tags = documentSection({
  title: "Tags",
  about: "Labels for the bucket, such as its team or project.",
  name: "tagging",
  blank: () => element("Tagging", element("TagSet")),
  removal: "DELETE",
  show: xmlRules({
    noun: "tag",
    none: "The bucket has no tags.",
    columns: ["Key", "Value"],
    paths: ["TagSet/Tag"],
    id: "Key",
    create: () => element("Tag", element("Value")),
    fields: [textField("Key", "Key", { required: true }), textField("Value", "Value", { parse: keepEmpty })],
    describe: (tag) => ({ name: text(tag, "Key"), words: text(tag, "Value") }),
  }),
});
