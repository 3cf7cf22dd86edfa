// A bucket's access log or journal.

import { isError } from "../../api/http.js";
import { s3 } from "../../api/services.js";
import { h } from "../../lib/dom.js";
import { href } from "../../lib/route.js";
import { text } from "../../lib/xml.js";
import { badge, source } from "../../ui/layout.js";
import { messageOf, notice } from "../../ui/notice.js";
import { readDocument } from "./document.js";
import { blankRoot, documentSection, requireConsent, singleForm } from "./editor.js";
import { put, switchField, textField } from "./fields.js";
import { ownArn, prefixPattern, widenings, withAdded } from "./statements.js";

const [TARGET, PREFIX, KIND] = ["TargetBucket", "TargetPrefix", "LoggingType"].map((name) => `LoggingEnabled/${name}`);

export const logging = documentSection({
  title: "Logging",
  about: "Writes a log of requests or changes into a bucket.",
  name: "logging",
  blank: blankRoot("BucketLoggingStatus"),
  removal: "PUT",
  remedy: admitLogs,
  show: singleForm({
    whenOff: "No more lines are written. Existing logs stay, and so does the policy of their bucket.",
    fields: [
      textField("Target bucket", TARGET, { required: true, hint: "A bucket of the same account." }),
      textField("Prefix", PREFIX, { hint: "The keys of the logs begin with this, such as logs/." }),
      switchField("Keep a journal instead", KIND, {
        on: "Journal",
        off: "Standard",
        hint: "A journal lists each change exactly once, and leaves out reads.",
      }),
    ],
    complete: (root) => put(root, PREFIX, [text(root, PREFIX)]),
    describe(root) {
      const [bucket, prefix] = [text(root, TARGET), text(root, PREFIX)];
      if (!bucket) return [badge("Off"), " The bucket writes no log."];
      const place = h("a", { href: href("objects", { bucket, prefix }) }, `${bucket}/${prefix}`);
      return [
        badge("On", "good"),
        text(root, KIND) === "Journal" ? " A journal goes to " : " Access logs go to ",
        place,
      ];
    },
  }),
});

/**
 * Offers to add the statement that the target's policy needs.
 * @param {unknown} refusal
 * @param {string} bucket
 * @param {Element | string} root
 * @returns {Promise<undefined>}
 */
async function admitLogs(refusal, bucket, root) {
  if (typeof root === "string") throw refusal;
  const target = text(root, TARGET).trim();
  const stored =
    isError(refusal, "InvalidTargetBucketForLogging") && (await readDocument(target, "policy").catch(() => null));
  if (!stored) throw refusal;
  const statement = {
    Effect: "Allow",
    Principal: { Service: "logging.s3.amazonaws.com" },
    Action: "s3:PutObject",
    Resource: `${ownArn(target)}/${prefixPattern(stored, text(root, PREFIX))}`,
    Condition: { ArnLike: { "aws:SourceArn": ownArn(bucket) } },
  };
  await requireConsent(
    { title: `Let Cairn write logs to “${target}”?`, submit: "Allow and save" },
    h("p", {}, messageOf(refusal)),
    h("p", {}, "The console can add this statement to the target's policy."),
    source("Statement", JSON.stringify(statement, null, 2)),
    widenings(stored.text, withAdded(stored, [statement])).map((risk) => risk && notice("warning", risk)),
  );
  const document = withAdded(await readDocument(target, "policy"), [statement]);
  await s3("PUT", { bucket: target, policy: "" }, { document });
}
