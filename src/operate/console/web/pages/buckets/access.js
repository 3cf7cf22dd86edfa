// The settings beside the policy that decide who reaches a bucket.

import { element, text } from "../../lib/xml.js";
import { badge } from "../../ui/layout.js";
import { search } from "./document.js";
import { blankRoot, documentSection, singleForm } from "./editor.js";
import { mentionBlock, PUBLIC_GROUP } from "./exposure.js";
import { choiceField, put, switchField, textField } from "./fields.js";
import { xmlRules } from "./rules.js";

/** @typedef {import("./fields.js").Choices} Choices */

const BLOCKS = Object.entries({
  BlockPublicPolicy: "Refuse new public policies",
  RestrictPublicBuckets: "Limit a public policy to this account",
  BlockPublicAcls: "Refuse new public ACLs",
  IgnorePublicAcls: "Ignore existing public ACLs",
});
/** @type {Choices} */
const OWNERS = {
  ObjectWriter: "The account that writes the object",
  BucketOwnerPreferred: "The bucket's owner, if the upload agrees",
  BucketOwnerEnforced: "Always the bucket's owner; ACLs are off",
};
const OSS_GROUP = "urn:cairn:oss:groups/global/AllUsers";
/** @type {Choices} */
const GRANTEES = {
  "": "One account",
  "http://acs.amazonaws.com/groups/global/AllUsers": "Everybody",
  "http://acs.amazonaws.com/groups/global/AuthenticatedUsers": "Every account",
  "http://acs.amazonaws.com/groups/s3/LogDelivery": "Log delivery",
  [OSS_GROUP]: "Everybody (as in OSS)",
};
/** @type {Choices} */
const PERMISSIONS = {
  READ: "list objects",
  WRITE: "write and replace objects",
  READ_ACP: "read the ACL",
  WRITE_ACP: "change the ACL",
  FULL_CONTROL: "list and write objects, and change the ACL",
};
/** @type {Choices} */
const OSS_PERMISSIONS = {
  READ: "read objects that have no ACL",
  WRITE: "write and delete objects that have no ACL",
};

/**
 * @param {string} group
 * @param {string} right
 */
function effectOf(group, right) {
  return (group === OSS_GROUP ? OSS_PERMISSIONS : PERMISSIONS)[right] ?? right;
}

export const block = documentSection({
  title: "Public access block",
  about: "Overrules policies and ACLs that would make data public.",
  name: "publicAccessBlock",
  blank: blankRoot("PublicAccessBlockConfiguration"),
  removal: "DELETE",
  risks: (document) =>
    BLOCKS.map(
      ([name, label]) => search(document, name)[0] !== "true" && `Without “${label}”, data can become public.`,
    ),
  show: singleForm({
    fields: BLOCKS.map(([name, label]) => switchField(label, name, { on: "true", off: "false" })),
    describe(root) {
      const active = BLOCKS.filter(([name]) => text(root, name) === "true").map(([, label]) => ` ${label}.`);
      if (active.length === BLOCKS.length) return [badge("On", "good"), " All public access is blocked."];
      return active.length > 0
        ? [badge("Partly on"), active]
        : [badge("Off"), " A policy or an ACL can make data public."];
    },
  }),
});

export const ownership = documentSection({
  title: "Ownership",
  about: "Decides who owns an object that another account uploads.",
  name: "ownershipControls",
  blank: blankRoot("OwnershipControls"),
  removal: "DELETE",
  risks: (document) => [
    search(document, "ObjectOwnership")[0] !== "BucketOwnerEnforced" &&
      "ACLs apply again. An object with an old public ACL can become public.",
  ],
  show: singleForm({
    fields: [choiceField("Owner of objects", "Rule/ObjectOwnership", OWNERS)],
    describe: (root) => `${OWNERS[text(root, "Rule/ObjectOwnership") || "ObjectWriter"]}.`,
  }),
});

export const acl = documentSection({
  title: "ACL",
  about: "The older way to admit other accounts. Prefer the policy.",
  name: "acl",
  remedy: mentionBlock("BlockPublicAcls"),
  blank: blankRoot("AccessControlPolicy"),
  risks: (document) =>
    search(document, "Grant").map((grant) => {
      const [[group = ""], [right]] = [search(grant, "URI"), search(grant, "Permission")];
      const effect = effectOf(group, right);
      return PUBLIC_GROUP.test(group) && `This makes the bucket public. ${GRANTEES[group]} may ${effect}.`;
    }),
  show: xmlRules({
    noun: "grant",
    none: "The ACL has no grants.",
    columns: ["Grantee", "Effect"],
    paths: ["AccessControlList/Grant"],
    create: () => element("Grant"),
    fields: [
      choiceField("Grantee", "Grantee/URI", GRANTEES),
      textField("Account", "Grantee/ID", {
        hint: "Its e-mail address or canonical id.",
        required: true,
        appliesTo: (group) => !group,
        write(grant, values) {
          put(grant, "Grantee/ID", []);
          put(grant, values[0]?.includes("@") ? "Grantee/EmailAddress" : "Grantee/ID", values);
        },
      }),
      choiceField("May", "Permission", PERMISSIONS),
    ],
    describe: (grant) => ({
      name: text(grant, "Grantee/DisplayName") || text(grant, "Grantee/ID") || GRANTEES[text(grant, "Grantee/URI")],
      words: `May ${effectOf(text(grant, "Grantee/URI"), text(grant, "Permission"))}.`,
    }),
  }),
});
