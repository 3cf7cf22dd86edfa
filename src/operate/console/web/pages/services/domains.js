// The host names that lead to buckets.

import { admin } from "../../api/services.js";
import { h } from "../../lib/dom.js";
import { manualLink } from "../../ui/about.js";
import { confirmDialog, formDialog } from "../../ui/dialog.js";
import { check, input } from "../../ui/form.js";
import { badge, card } from "../../ui/layout.js";
import { notice, toast } from "../../ui/notice.js";
import { table } from "../../ui/table.js";
import { sentence } from "../cluster/runbooks.js";
import { adminButton, named, override, refreshable, refreshButton, rowButton } from "./parts.js";

/** @import {Refresh} from "./parts.js" */
/** @typedef {{host: string, bucket: string, state: string, website_port?: boolean | null}} Domain */

/** @type {Record<string, [string, import("../../ui/notice.js").Tone, string]>} */
const STATES = {
  active: ["Leads to the bucket", "good", ""],
  "bucket-deleted": ["Bucket deleted", "bad", "It works again when the same account creates the bucket again."],
  "other-owner": ["Other owner", "bad", "Another account has taken the bucket's name, so the domain leads nowhere."],
};

const OPEN_THE_PORT =
  "The website port is closed. Set `website-listen` and restart: that is a step outside the console";

/** @type {(domain: Domain) => boolean} */
const lacksPort = ({ state, website_port }) => state === "active" && website_port === false;

/** @param {URLSearchParams} query `bucket` is offered for a new domain */
export function domainsPage(query) {
  return refreshable(
    (signal) => admin("domain/list", {}, { signal }),
    ({ domains }, refresh) => {
      const text = "A domain is a host name that leads to one bucket, on the website port and on the S3 port.";
      const add = adminButton("Add domain", () => addDomain(query.get("bucket") ?? "", refresh), { icon: "plus" });
      return card(
        { title: "Domains", text, actions: [refreshButton(refresh), add] },
        domains.some(lacksPort) &&
          notice(
            "warning",
            sentence(OPEN_THE_PORT),
            " ",
            manualLink("How to open it", "websites.md#Open the website port"),
          ),
        domains.length > 0 ? domainTable(domains, refresh) : h("p", {}, "There is no domain yet."),
        h(
          "p",
          { class: "hint" },
          "Point each name's DNS record at the gateways. Cairn checks neither the record nor the name's certificate.",
        ),
      );
    },
  );
}

/**
 * @param {Domain[]} domains
 * @param {Refresh} refresh
 */
function domainTable(domains, refresh) {
  return table("Domains", domains, [
    { title: "Host", cell: ({ host }) => named(host) },
    { title: "Bucket", cell: ({ bucket }) => bucket },
    { title: "State", cell: stateOf },
    {
      title: "Actions",
      kind: "actions",
      cell: (one) => rowButton("Remove", one.host, () => removeDomain(one, refresh)),
    },
  ]);
}

/** @param {Domain} domain */
function stateOf(domain) {
  if (lacksPort(domain)) return badge("Only on the S3 port", "warning");
  const [text, tone, hint] = STATES[domain.state] ?? [domain.state, "warning", ""];
  return [badge(text, tone), hint && h("p", { class: "hint" }, hint)];
}

/**
 * @param {string} offered
 * @param {Refresh} refresh
 */
function addDomain(offered, refresh) {
  const hint = "Its visitors then get this bucket instead of the present one.";
  const replacing = override("--replace", notice("warning", check("Take the domain over", { name: "replace", hint })));
  const action = async (/** @type {import("../../ui/form.js").Values} */ { host, bucket, replace }) => {
    const order = { host: host.trim(), bucket: bucket.trim(), replace: Boolean(replace) };
    const added = await admin("domain/add", order).catch(replacing.offer);
    await refresh();
    toast(`The domain ${added.host} is added.`);
  };
  const hostHint = "Such as www.example.org. Do not add the name that clients use as their S3 endpoint.";
  return formDialog(
    { title: "Add domain", submit: "Add", action },
    input("Host", { name: "host", required: true, hint: hostHint }),
    input("Bucket", { name: "bucket", required: true, value: offered, hint: "NAME, or NAMESPACE:NAME." }),
    replacing.place,
  );
}

/**
 * @param {Domain} domain
 * @param {Refresh} refresh
 */
function removeDomain({ host, bucket }, refresh) {
  const action = async () => {
    await admin("domain/remove", { host });
    await refresh();
    toast(`The domain ${host} is removed.`);
  };
  return confirmDialog(
    { title: `Remove ${host}?`, submit: "Remove", action },
    h("p", {}, `Links with this host stop leading to ${bucket}. The bucket stays.`),
    notice(
      "warning",
      "Remove the DNS record first. Otherwise any account can create a bucket with this name, and get the visitors.",
    ),
  );
}
