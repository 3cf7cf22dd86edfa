// A bucket's policy: its statements in words, and a form for the common ones.

import { may } from "../../api/rights.js";
import { iam } from "../../api/services.js";
import { session } from "../../api/session.js";
import { h } from "../../lib/dom.js";
import { asFolder, CHANGE, PRIVATE_ACL, statementsOf } from "../../lib/policy.js";
import { all, text } from "../../lib/xml.js";
import { edited, input, select } from "../../ui/form.js";
import { readDocument } from "./document.js";
import { changeDialog, documentSection, requireConsent } from "./editor.js";
import { mentionBlock } from "./exposure.js";
import { RULE_IS_GONE, ruleTable } from "./rules.js";
import {
  describe,
  isSame,
  namedIn,
  ownArn,
  prefixPattern,
  widenings,
  withAdded,
  withoutPrincipal,
  withStatements,
} from "./statements.js";

/** @typedef {import("./document.js").Stored} Stored */

export const policy = documentSection({
  title: "Policy",
  about: "Opens the bucket to the public, to users or to other accounts.",
  name: "policy",
  removal: "DELETE",
  remedy,
  risksOfChange(before, next) {
    try {
      return widenings(before, next);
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
        return withStatements(current.text, statements.toSpliced(at, 1));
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
  /** @type {Awaited<ReturnType<typeof listUsers>>} */
  let users = [];
  const offers = h("datalist", { id: "users" });
  listUsers().then((listed) => {
    users = listed;
    offers.append(...users.map(({ name }) => h("option", { value: name })));
  });
  const change = (/** @type {Stored} */ current, /** @type {FormData} */ data) => {
    const [who, rights, prefix] = ["who", "rights", "prefix"].map((name) => String(data.get(name)));
    const [arn, keys] = [ownArn(editor.bucket), prefixPattern(current, asFolder(edited(prefix)))];
    const allow = { Effect: "Allow", Principal: who.trim() === "*" ? "*" : { AWS: principalOf(who.trim(), users) } };
    const objects = {
      ...allow,
      Action: ["s3:GetObject", ...(rights === "write" ? CHANGE : [])],
      Resource: `${arn}/${keys}`,
    };
    const within = prefix && { Condition: { StringLike: { "s3:prefix": keys } } };
    const listing = { ...allow, Action: "s3:ListBucket", Resource: arn, ...within };
    const acl = rights === "write" ? [{ ...objects, ...PRIVATE_ACL }] : [];
    return withAdded(current, rights === "read" ? [objects] : [objects, listing, ...acl]);
  };
  return changeDialog(
    editor,
    { title: "Add statement", change },
    input("Who", {
      name: "who",
      required: true,
      list: "users",
      hint: "A user's name, * for everybody, an account's id, or the ARN of a user or role.",
    }),
    offers,
    select("May", { name: "rights" }, [
      ["read", "read objects"],
      ["list", "read and list objects"],
      ["write", "read, list, write and delete objects"],
    ]),
    input("Prefix", { name: "prefix", hint: "A folder, such as public/. Empty means the whole bucket." }),
  );
}

/** Returns the first 1,000 users of the visitor's account, or none if they cannot be listed. */
async function listUsers() {
  const isAllowed = await may({ action: "iam:ListUsers" });
  const listed = isAllowed ? await iam("ListUsers", { MaxItems: 1000 }).catch(() => null) : null;
  return all(listed, "Users/member").map((user) => ({ name: text(user, "UserName"), arn: text(user, "Arn") }));
}

/**
 * Turns a user's name into its ARN. The server refuses the ARN of a missing user.
 * @param {string} who
 * @param {{name: string, arn: string}[]} users
 */
function principalOf(who, users) {
  if (/^(arn:.*|\d{12}|[0-9a-f]{64})$/s.test(who)) return who;
  const user = users.find(({ name }) => name.toLowerCase() === who.toLowerCase());
  return user?.arn ?? `arn:aws:iam::${session().account_id}:user/${who}`;
}

/**
 * Offers to drop a deleted account. The server refuses every change while the policy names one.
 * @type {import("./editor.js").Remedy}
 */
async function remedy(refusal, bucket, sent) {
  const gone = String(refusal).match(/Invalid principal in policy: (.+)/)?.[1];
  if (!gone) return mentionBlock("BlockPublicPolicy")(refusal, bucket, sent);
  const stored = await readDocument(bucket, "policy");
  if (gone === "*" || ![stored.text, String(sent)].every((policy) => namedIn(policy).includes(gone))) throw refusal;
  await requireConsent(
    { title: "Remove a deleted account from the policy?", submit: "Remove and save" },
    h("p", {}, h("code", { class: "name" }, gone), " no longer exists. A policy that names it cannot be saved."),
    h("p", {}, "The console can remove it from every statement. This changes nobody else's rights."),
  );
  return (policy) => withoutPrincipal(policy, gone);
}
