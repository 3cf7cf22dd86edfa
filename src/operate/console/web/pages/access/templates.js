// Templates of policies and trust policies, and the fields that fill one in.

import { bucketList } from "../../api/rights.js";
import { session } from "../../api/session.js";
import { fill, h } from "../../lib/dom.js";
import { asFolder, bucketArn, CHANGE, keysUnder, PRIVATE_ACL, UPLOAD } from "../../lib/policy.js";
import { edited, input, select } from "../../ui/form.js";
import { measureBuckets } from "../buckets/all-accounts.js";
import { policyText } from "./documents.js";
import { controlOf, suggesting } from "./parts.js";

/** @import {Identities} from "./identities.js" */
/**
 * @typedef {object} Template
 * @property {string} title
 * @property {string} [hint] says what the title leaves out
 * @property {string[]} asks the names of its fields
 * @property {(values: Record<string, string>, identities: Identities) => object[] | Promise<object[]>} statements
 */

const LOCATE = ["s3:GetBucketLocation", "s3:GetBucketVersioning"];
/** Tells whether the bucket is public, and how it locks and encrypts objects. */
const DESCRIBE = [
  "s3:GetBucketPolicyStatus",
  "s3:GetBucketAcl",
  "s3:GetBucketPublicAccessBlock",
  "s3:GetBucketObjectLockConfiguration",
  "s3:GetEncryptionConfiguration",
];
const LIST = ["s3:ListBucket", "s3:ListBucketVersions"];
const READ = [
  "s3:GetObject",
  "s3:GetObjectVersion",
  "s3:GetObjectTagging",
  "s3:GetObjectVersionTagging",
  "s3:GetObjectRetention",
  "s3:GetObjectLegalHold",
];
/** A writer lacks s3:DeleteObjectVersion, so that versions protect against a stolen key. */
const WRITE = [
  ...READ,
  ...CHANGE,
  "s3:GetObjectAcl",
  "s3:PutObjectVersionTagging",
  "s3:DeleteObjectTagging",
  "s3:DeleteObjectVersionTagging",
  "s3:RestoreObject",
];
/** Without iam:UpdateAccessKey, a user cannot enable a key that an administrator has disabled. */
const KEYS = ["iam:ListAccessKeys", "iam:CreateAccessKey", "iam:DeleteAccessKey", "iam:GetAccessKeyLastUsed"];
const READER = { listing: LIST, ofObjects: READ, hint: "Lists, downloads and shares." };
const WRITER = {
  listing: [...LIST, "s3:ListBucketMultipartUploads"],
  ofObjects: WRITE,
  hint: "Reads, uploads, moves, tags and deletes. Cannot delete old versions, or change settings.",
};

/** @type {Record<string, Template>} */
export const POLICY_TEMPLATES = {
  read: withOwnKeys(ofBucket("Read one bucket", READER)),
  write: withOwnKeys(ofBucket("Read and write one bucket", WRITER)),
  manage: withOwnKeys({
    title: "Manage one bucket and its settings",
    hint: "Does everything in the bucket: also makes it public, sets its rules, and deletes versions or the bucket.",
    asks: ["bucket"],
    statements: ({ bucket }) => [allow("Bucket", ["s3:*"], [bucketArn(bucket), `${bucketArn(bucket)}/*`])],
  }),
  "read-folder": withOwnKeys(ofFolder("Read one prefix", READER)),
  "write-folder": withOwnKeys(ofFolder("Read and write one prefix", WRITER)),
  upload: {
    title: "Only upload to one bucket",
    hint: "Cannot list, download, delete or make access keys, but can replace an object.",
    asks: ["bucket"],
    statements: ({ bucket }) => [
      allow("Bucket", LOCATE, bucketArn(bucket)),
      ...onObjects(UPLOAD, `${bucketArn(bucket)}/*`),
    ],
  },
  "own-keys": withOwnKeys({ title: "Manage own access keys", asks: [], statements: () => [] }),
};

/** @type {Record<string, Template>} */
export const TRUST_TEMPLATES = {
  user: {
    title: "One user",
    asks: ["user"],
    statements: async ({ user }, identities) => trust((await identities.show({ kind: "user", name: user })).arn),
  },
  own: {
    title: "This account",
    asks: [],
    statements: async (_, identities) => trust(`arn:aws:iam::${await identities.accountId()}:root`),
  },
  other: { title: "Another account", asks: ["id"], statements: ({ id }) => trust(`arn:aws:iam::${id}:root`) },
  oidc: {
    title: "Everybody at an OIDC provider",
    asks: ["provider", "client"],
    async statements({ provider, client }, identities) {
      const name = provider.replace(/^https?:\/\//, "");
      const Principal = { Federated: `arn:aws:iam::${await identities.accountId()}:oidc-provider/${name}` };
      const Condition = { StringEquals: { [`${name}:aud`]: client } };
      return [{ Effect: "Allow", Principal, Action: "sts:AssumeRoleWithWebIdentity", Condition }];
    },
  },
};

/**
 * Makes a choice of templates, with the fields of the chosen one.
 * @param {string} label
 * @param {Identities} identities
 * @param {Record<string, Template>} templates
 */
export function templateFields(label, identities, templates) {
  const fields = fieldsOf(identities).filter((field) =>
    Object.values(templates).some(({ asks }) => asks.includes(controlOf(field).name)),
  );
  const chosen = () => controlOf(choice).value;
  const hint = h("p", { class: "hint", "aria-live": "polite" });
  const onchange = () => {
    fill(hint, templates[chosen()].hint);
    for (const field of fields) field.hidden = !templates[chosen()].asks.includes(controlOf(field).name);
  };
  const choice = select(
    label,
    { name: "template", onchange },
    Object.entries(templates).map(([name, { title }]) => [name, title]),
  );
  choice.append(hint);
  onchange();
  /** Returns the document, which is empty without statements, and a name for it. */
  const build = async () => {
    const controls = fields.filter((field) => !field.hidden).map(controlOf);
    const missing = controls.find((control) => !control.value.trim());
    missing?.focus();
    if (missing) throw new Error(`Fill in the field “${missing.labels?.[0].textContent}”.`);
    const values = Object.fromEntries(
      controls.map(({ name, value }) => [name, name === "prefix" ? edited(value) : value.trim()]),
    );
    const statements = await templates[chosen()].statements(values, identities);
    const name = values.bucket ? `${chosen()}-${values.bucket}` : chosen();
    return { name, bucket: values.bucket, text: statements.length > 0 ? policyText(statements) : "" };
  };
  return { element: h("fieldset", { class: "fields" }, choice, fields), build };
}

/**
 * Returns the names of the account's buckets, as far as the visitor can see them.
 * @param {Identities} identities
 */
export async function bucketsOf({ account }) {
  const own = account ? null : await bucketList();
  if (own && (own.has_all || !session().mark)) {
    const names = own.buckets.filter(({ created }) => created).map(({ name }) => name);
    return { names, isComplete: own.has_all && own.is_complete };
  }
  const { buckets, isComplete } = await measureBuckets({ account: account || session().account_id });
  return { names: buckets.map(({ name }) => name.replace(/^.*:/, "")), isComplete };
}

/** @param {Identities} identities */
function fieldsOf(identities) {
  const buckets = async () => (await bucketsOf(identities)).names;
  const users = async () => (await identities.list("user")).map((user) => user.name);
  return [
    suggesting(input("Bucket", { name: "bucket" }), buckets),
    input("Prefix", { name: "prefix", hint: "A folder, such as reports/2026/" }),
    suggesting(input("Trusted user", { name: "user" }), users),
    input("Account id", { name: "id", hint: "12 digits" }),
    input("Provider's URL", { name: "provider" }),
    input("Client id", { name: "client" }),
  ];
}

/**
 * Lets the user also manage the user's own access keys, under any path.
 * @type {(template: Template) => Template}
 */
function withOwnKeys(template) {
  return {
    ...template,
    hint: template.hint && `${template.hint} Users also make and delete their own access keys.`,
    async statements(values, identities) {
      const own = await template.statements(values, identities);
      const users = `arn:aws:iam::${await identities.accountId()}:user`;
      const keys = allow("OwnKeys", KEYS, [`${users}/\${aws:username}`, `${users}/*/\${aws:username}`]);
      // A session from LDAP or OpenID also has a name, but no keys.
      return [...own, { ...keys, Condition: { StringEquals: { "aws:PrincipalType": "User" } } }];
    },
  };
}

/** @type {(title: string, rights: typeof READER) => Template} */
function ofBucket(title, { listing, ofObjects, hint }) {
  return {
    title,
    hint,
    asks: ["bucket"],
    statements: ({ bucket }) => [
      allow("Bucket", [...LOCATE, ...DESCRIBE, ...listing], bucketArn(bucket)),
      ...onObjects(ofObjects, `${bucketArn(bucket)}/*`),
    ],
  };
}

/** @type {(title: string, rights: typeof READER) => Template} */
function ofFolder(title, { listing, ofObjects, hint }) {
  return {
    title,
    hint,
    asks: ["bucket", "prefix"],
    statements({ bucket, prefix }) {
      const keys = keysUnder(asFolder(prefix));
      return [
        allow("Bucket", [...LOCATE, ...DESCRIBE], bucketArn(bucket)),
        { ...allow("List", listing, bucketArn(bucket)), Condition: { StringLike: { "s3:prefix": keys } } },
        ...onObjects(ofObjects, `${bucketArn(bucket)}/${keys}`),
      ];
    },
  };
}

/** @type {(actions: string[], objects: string) => object[]} */
function onObjects(actions, objects) {
  const acl = { ...allow("PrivateAcl", PRIVATE_ACL.Action, objects), ...PRIVATE_ACL };
  return [allow("Objects", actions, objects), ...(actions.includes("s3:PutObject") ? [acl] : [])];
}

/** @type {(Sid: string, Action: string[], Resource: string | string[]) => object} */
function allow(Sid, Action, Resource) {
  return { Sid, Effect: "Allow", Action, Resource };
}

/** @param {string} arn */
function trust(arn) {
  return [{ Effect: "Allow", Principal: { AWS: arn }, Action: "sts:AssumeRole" }];
}
