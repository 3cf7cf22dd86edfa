// Templates of policies and trust policies, and the fields that fill one in.

import { s3Xml } from "../../api/services.js";
import { h } from "../../lib/dom.js";
import { asFolder, bucketArn, CHANGE, keysUnder, PRIVATE_ACL, UPLOAD } from "../../lib/policy.js";
import { all, text } from "../../lib/xml.js";
import { edited, input, select } from "../../ui/form.js";
import { policyText } from "./documents.js";
import { controlOf, suggesting } from "./parts.js";

/** @import {Identities} from "./identities.js" */
/**
 * @typedef {object} Template
 * @property {string} title
 * @property {string[]} asks the names of its fields
 * @property {(values: Record<string, string>, identities: Identities) => object[] | Promise<object[]>} statements
 */

const LOCATE = ["s3:GetBucketLocation", "s3:GetBucketVersioning"];
const LIST = ["s3:ListBucket", "s3:ListBucketVersions"];
const READ = ["s3:GetObject", "s3:GetObjectVersion", "s3:GetObjectTagging", "s3:GetObjectVersionTagging"];
const WRITE = [...READ, ...CHANGE];
const KEYS = ["iam:ListAccessKeys", "iam:CreateAccessKey", "iam:UpdateAccessKey", "iam:DeleteAccessKey"];

/** @type {Record<string, Template>} */
export const POLICY_TEMPLATES = {
  read: ofBucket("Read one bucket", { ofBucket: LIST, ofObjects: READ }),
  write: ofBucket("Read and write one bucket", {
    ofBucket: [...LIST, "s3:ListBucketMultipartUploads"],
    ofObjects: WRITE,
  }),
  "read-folder": ofFolder("Read one prefix", READ),
  "write-folder": ofFolder("Read and write one prefix", WRITE),
  upload: ofBucket("Only upload to one bucket", { ofBucket: [], ofObjects: UPLOAD }),
  "own-keys": {
    title: "Manage own access keys",
    asks: [],
    async statements(_, identities) {
      const users = `arn:aws:iam::${await identities.accountId()}:user`;
      return [allow("OwnKeys", KEYS, [`${users}/\${aws:username}`, `${users}/*/\${aws:username}`])];
    },
  },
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
  const onchange = () => {
    for (const field of fields) field.hidden = !templates[chosen()].asks.includes(controlOf(field).name);
  };
  const choice = select(
    label,
    { name: "template", onchange },
    Object.entries(templates).map(([name, { title }]) => [name, title]),
  );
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
    return { name, text: statements.length > 0 ? policyText(statements) : "" };
  };
  return { element: h("fieldset", { class: "fields" }, choice, fields), build };
}

/** @param {Identities} identities */
function fieldsOf(identities) {
  const buckets = async () =>
    identities.account ? [] : all(await s3Xml("GET", {}), "Buckets/Bucket").map((bucket) => text(bucket, "Name"));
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

/** @type {(title: string, actions: {ofBucket: string[], ofObjects: string[]}) => Template} */
function ofBucket(title, actions) {
  return {
    title,
    asks: ["bucket"],
    statements: ({ bucket }) => [
      allow("Bucket", [...LOCATE, ...actions.ofBucket], bucketArn(bucket)),
      ...onObjects(actions.ofObjects, `${bucketArn(bucket)}/*`),
    ],
  };
}

/** @type {(title: string, actions: string[]) => Template} */
function ofFolder(title, actions) {
  return {
    title,
    asks: ["bucket", "prefix"],
    statements({ bucket, prefix }) {
      const keys = keysUnder(asFolder(prefix));
      return [
        allow("Bucket", LOCATE, bucketArn(bucket)),
        { ...allow("List", LIST, bucketArn(bucket)), Condition: { StringLike: { "s3:prefix": keys } } },
        ...onObjects(actions, `${bucketArn(bucket)}/${keys}`),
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
