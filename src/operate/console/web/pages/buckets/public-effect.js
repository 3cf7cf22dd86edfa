// Shows what a stranger gets from a bucket or a folder. The server tries it with real requests.

import { s3Xml } from "../../api/services.js";
import { session } from "../../api/session.js";
import { ENDPOINT_IS_A_GUESS, objectUrl } from "../../lib/addresses.js";
import { h } from "../../lib/dom.js";
import { copyButton } from "../../ui/button.js";
import { notice } from "../../ui/notice.js";
import { view } from "../../ui/view.js";
import { readDocument } from "./document.js";
import { askEffect } from "./effects.js";
import { unlessTransient } from "./exposure.js";
import { texts } from "./fields.js";
import { otherPublicStatements, publicFolders } from "./public-statement.js";
import { describe } from "./statements.js";

/**
 * @param {string} bucket
 * @param {string} folder
 * @param {"public" | "private"} [intent] what the visitor has just asked for
 */
export function publicEffect(bucket, folder, intent) {
  return view({ load: (signal) => tryOut(bucket, folder, signal), render: (found) => describeEffect(found, intent) });
}

/**
 * @param {string} bucket
 * @param {string} prefix
 * @param {AbortSignal} signal
 */
async function tryOut(bucket, prefix, signal) {
  const query = { bucket, "list-type": 2, prefix, "max-keys": 20, "encoding-type": "url" };
  const [listed, policy, listing] = await Promise.all([
    s3Xml("GET", query, { signal }).catch(unlessTransient),
    readDocument(bucket, "policy", signal).catch(unlessTransient),
    askEffect("public", { bucket, prefix }, { signal }),
  ]);
  const keys = texts(listed ?? null, "Contents/Key").map((key) => decodeURIComponent(key.replaceAll("+", " ")));
  const key = keys.find((one) => !one.endsWith("/")) ?? keys[0];
  /** @type {string | null} */
  const refusal = key ? (await askEffect("public", { bucket, key }, { signal })).refusal : null;
  const text = policy?.text ?? "";
  return {
    key,
    refusal,
    url: objectUrl(bucket, key ?? prefix, listing.path_style),
    isListable: !listing.refusal,
    own: publicFolders(text).filter((one) => prefix.startsWith(one) || one.startsWith(prefix)),
    others: otherPublicStatements(text),
  };
}

/**
 * @param {Awaited<ReturnType<typeof tryOut>>} found
 * @param {"public" | "private"} [intent]
 */
function describeEffect({ key, refusal, url, isListable, own, others }, intent) {
  const isReadable = Boolean(key) && !refusal;
  const read = isReadable ? `A stranger can read “${key}”.` : `A stranger cannot read “${key}”: ${refusal}`;
  const isSurprise = intent === "private" ? isReadable || isListable : intent === "public" && Boolean(refusal);
  const sources = [
    ...others.map((one) => `The statement ${one.Sid ? `“${one.Sid}” ` : ""}of the policy: ${describe(one)}`),
    ...(intent === "private"
      ? own.map((one) => (one ? `The public folder “${one}”.` : "The whole bucket is public."))
      : []),
  ];
  const cause = "The object's ACL, or an ACL of OSS on the bucket, may open it.";
  return [
    notice(
      isSurprise || (isListable && refusal) || (intent === "private" && sources.length > 0) ? "warning" : "info",
      intent === "private" && isSurprise && h("strong", {}, "It is still public."),
      h("p", {}, key ? read : "The console has found no object with which to try a stranger's request."),
      h("p", {}, isListable ? "Everybody can list the names." : "Strangers cannot list the names."),
      isListable && refusal && h("p", {}, "A public ACL of a bucket opens only its listing, and not its objects."),
      intent === "private" && isReadable && sources.length === 0 && h("p", {}, cause),
    ),
    sources.length > 0 &&
      h(
        "div",
        { class: "touched" },
        h("p", {}, "These also admit everybody:"),
        h(
          "ul",
          {},
          sources.map((one) => h("li", {}, one)),
        ),
      ),
    (isReadable || (!key && own.length > 0 && intent !== "private")) && [
      h("div", { class: "spread" }, h("code", { class: "name" }, url), copyButton("public URL", url)),
      !session().public_url && h("p", { class: "hint" }, ENDPOINT_IS_A_GUESS),
    ],
  ];
}
