// A bucket's policy: its statements in words, and a form for the common ones.

import { edited, input, select } from "../../ui/form.js";
import { changeDialog, documentSection } from "./editor.js";
import { mentionBlock } from "./exposure.js";
import { RULE_IS_GONE, ruleTable } from "./rules.js";

/** @typedef {import("./document.js").Stored} Stored */
/** @typedef {Record<string, unknown>} Statement */

const VERSION = "2012-10-17";
const WRITING = ["s3:PutObject", "s3:DeleteObject", "s3:AbortMultipartUpload", "s3:ListMultipartUploadParts"];

export const policy = documentSection({
  title: "Policy",
  about: "Opens the bucket to the public, to users or to other accounts.",
  name: "policy",
  removal: "DELETE",
  remedy: mentionBlock("BlockPublicPolicy"),
  risks(document) {
    try {
      const open = statementsOf(document).filter(
        (one) => one.Effect === "Allow" && (one.NotPrincipal || valuesOf(one.Principal).includes("*")),
      );
      return open.map((one) => `This can make data public, with no sign-in. ${describe(one)}`);
    } catch {
      // The server explains what is wrong with the text.
      return [];
    }
  },
  show(editor) {
    const rows = statementsOf(editor.stored.text).map((statement, index) => ({
      name: String(statement.Sid || `No. ${index + 1}`),
      words: describe(statement),
      removal: (/** @type {Stored} */ current) => {
        const statements = statementsOf(current.text);
        const at = statements.findIndex((other) => isSame(other, statement));
        if (at < 0) throw new Error(RULE_IS_GONE);
        return withStatements(current, statements.toSpliced(at, 1));
      },
    }));
    const none = "The bucket has no policy.";
    return ruleTable(editor, {
      noun: "statement",
      none,
      columns: ["Statement", "Effect"],
      rows,
      add: () => add(editor),
    });
  },
});

/** @param {import("./editor.js").Editor} editor */
function add(editor) {
  const change = (/** @type {Stored} */ current, /** @type {FormData} */ data) => {
    const [who, rights, prefix] = ["who", "rights", "prefix"].map((name) => String(data.get(name)));
    const [arn, keys] = [bucketArn(editor.bucket), prefixPattern(current, edited(prefix))];
    const allow = { Effect: "Allow", Principal: who.trim() === "*" ? "*" : { AWS: who.trim() } };
    const objects = {
      ...allow,
      Action: ["s3:GetObject", ...(rights === "write" ? WRITING : [])],
      Resource: `${arn}/${keys}`,
    };
    const within = prefix && { Condition: { StringLike: { "s3:prefix": keys } } };
    const listing = { ...allow, Action: "s3:ListBucket", Resource: arn, ...within };
    return withAdded(current, rights === "read" ? [objects] : [objects, listing]);
  };
  return changeDialog(
    editor,
    { title: "Add statement", change },
    input("Who", {
      name: "who",
      required: true,
      hint: "* for everybody, an account's id, or the ARN of a user or role.",
    }),
    select("May", { name: "rights" }, [
      ["read", "read objects"],
      ["list", "read and list objects"],
      ["write", "read, list, write and delete objects"],
    ]),
    input("Prefix", { name: "prefix", hint: "Such as public/. Empty means the whole bucket." }),
  );
}

/**
 * Returns the ARN for the bucket's own policy, which needs no namespace.
 * @param {string} bucket
 */
export function bucketArn(bucket) {
  return `arn:aws:s3:::${bucket.split(":").at(-1)}`;
}

/**
 * Returns the pattern for all keys with a prefix. A `*` or `?` in the prefix must not open further keys.
 * @param {Stored} stored the policy that gets the pattern
 * @param {string} prefix
 */
export function prefixPattern(stored, prefix) {
  const escaped = prefix.replace(/[*?$]/g, (sign) => `\${${sign}}`);
  if (escaped !== prefix && parse(stored.text).Version !== VERSION) {
    throw new Error(`A prefix with *, ? or $ needs a policy of the version ${VERSION}. Edit the policy as text.`);
  }
  return `${escaped}*`;
}

/**
 * Returns the text of a policy that also has these statements.
 * @param {Stored} stored
 * @param {Statement[]} added
 */
export function withAdded(stored, added) {
  const old = statementsOf(stored.text);
  return withStatements(stored, [...old, ...added.filter((one) => !old.some((other) => isSame(one, other)))]);
}

/**
 * @param {Stored} stored
 * @param {Statement[]} statements
 */
function withStatements(stored, statements) {
  return statements.length > 0 ? JSON.stringify({ ...parse(stored.text), Statement: statements }) : "";
}

/** @type {(text: string) => {Version?: string, Statement: Statement | Statement[]}} */
const parse = (text) => (text ? JSON.parse(text) : { Version: VERSION, Statement: [] });

/** @type {(text: string) => Statement[]} */
const statementsOf = (text) => [parse(text).Statement].flat();

/** @type {(one: Statement, other: Statement) => boolean} */
const isSame = (one, other) => JSON.stringify(one) === JSON.stringify(other);

/** @type {(part: unknown) => unknown[]} */
const valuesOf = (part) => (part && typeof part === "object" ? Object.values(part).flat() : [part]);

/** @param {Statement} statement */
function describe(statement) {
  const parts = Object.entries({ Principal: "everybody", Action: "every action", Resource: "everything" });
  const [who, actions, resources] = parts.map(([name, any]) => {
    const values = valuesOf(statement[name] ?? statement[`Not${name}`]);
    const named = values.map((value) => (value === "*" ? any : String(value).replace(/^arn:aws:s3:::/, ""))).join(", ");
    return name in statement ? named : `${any} except ${named}`;
  });
  const keys = Object.values(statement.Condition ?? {}).flatMap(Object.keys);
  const conditions = keys.length > 0 ? `, depending on ${keys.join(", ")}` : "";
  return `${statement.Effect === "Allow" ? "Allows" : "Denies"} ${actions} on ${resources} to ${who}${conditions}.`;
}
