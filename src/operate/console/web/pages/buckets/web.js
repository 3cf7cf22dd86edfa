// The settings for browsers: CORS and the website.

import { count } from "../../lib/format.js";
import { all, element, text } from "../../lib/xml.js";
import { badge } from "../../ui/layout.js";
import { blankRoot, documentSection, singleForm } from "./editor.js";
import { boxesField, has, linesField, numberField, textField, texts } from "./fields.js";
import { xmlRules } from "./rules.js";

const REDIRECT = "RedirectAllRequestsTo/HostName";

export const cors = documentSection({
  title: "CORS",
  about: "Lets web pages on other sites call the bucket. This console needs no rule.",
  name: "cors",
  blank: blankRoot("CORSConfiguration"),
  removal: "DELETE",
  show: xmlRules({
    noun: "CORS rule",
    none: "The bucket has no CORS rules.",
    columns: ["Origins", "Effect"],
    paths: ["CORSRule"],
    id: "ID",
    create: () => element("CORSRule", element("AllowedMethod", "GET")),
    fields: [
      linesField("Origins", "AllowedOrigin", {
        required: true,
        hint: "One per line, such as https://example.org, or * for all.",
      }),
      boxesField("Methods", "AllowedMethod", { GET: "GET", HEAD: "HEAD", PUT: "PUT", POST: "POST", DELETE: "DELETE" }),
      linesField("Allowed headers", "AllowedHeader", { half: true, hint: "One per line, or * for all." }),
      linesField("Exposed headers", "ExposeHeader", { half: true, hint: "Uploads in parts need ETag." }),
      numberField("Cache time (seconds)", "MaxAgeSeconds"),
    ],
    describe: (rule) => ({
      name: texts(rule, "AllowedOrigin").join(", "),
      words: `May send ${texts(rule, "AllowedMethod").join(", ")}.`,
    }),
  }),
});

export const website = documentSection({
  title: "Website",
  about: "Serves the bucket's public objects as a static site.",
  name: "website",
  blank: blankRoot("WebsiteConfiguration"),
  removal: "DELETE",
  show: singleForm({
    note: "Visitors see only the objects that everybody may read. An administrator must open the website port.",
    whenOff: "The site stops answering, and its routing rules are deleted. Public objects stay public through S3.",
    fields: [
      textField("Index document", "IndexDocument/Suffix", { half: true, hint: "Usually index.html." }),
      textField("Error document", "ErrorDocument/Key", { half: true, hint: "Optional, such as 404.html." }),
      textField("Or redirect everything to", REDIRECT, { hint: "A host name. Leave both documents empty for this." }),
    ],
    describe(root) {
      if (root.children.length === 0) return [badge("Off"), " The bucket is not a website."];
      if (has(root, REDIRECT)) return [badge("On", "good"), ` Every request is redirected to ${text(root, REDIRECT)}.`];
      const [error, rules] = [text(root, "ErrorDocument/Key"), all(root, "RoutingRules/RoutingRule").length];
      return [
        badge("On", "good"),
        ` Folders show “${text(root, "IndexDocument/Suffix")}”.`,
        error && ` Errors show “${error}”.`,
        rules > 0 && ` The site has ${count(rules, "routing rule")}.`,
      ];
    },
  }),
});
