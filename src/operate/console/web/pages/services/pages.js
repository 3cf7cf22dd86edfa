// The pages of Services.

import { session } from "../../api/session.js";
import { href } from "../../lib/route.js";
import { badge, empty, pageHead } from "../../ui/layout.js";
import { backupsPage } from "./backups.js";
import { domainsPage } from "./domains.js";
import { kmsPage } from "./kms.js";
import { isAdministrator } from "./parts.js";
import { targetsPage } from "./targets.js";
import { tiersPage } from "./tiers.js";

const TABS = { targets: "Event targets", tiers: "Tiers", domains: "Domains", kms: "KMS keys", backups: "Backups" };

export const SERVICE_PAGES = {
  services: page("targets", targetsPage),
  "services-targets": page("targets", targetsPage),
  "services-tiers": page("tiers", tiersPage),
  "services-domains": page("domains", domainsPage),
  "services-kms": page("kms", kmsPage),
  "services-backups": page("backups", backupsPage),
};

/**
 * @param {keyof typeof TABS} open
 * @param {(query: URLSearchParams) => import("../../lib/dom.js").Child} show
 */
function page(open, show) {
  return (/** @type {URLSearchParams} */ query) => {
    if (!session().mark) {
      const text = "Only administrators and viewers see the services. Ask an administrator for what you need.";
      return [pageHead({ title: "Services" }), empty({ icon: "lock", title: "You may not see this page", text })];
    }
    const tabs = Object.entries(TABS).map(([name, label]) => ({
      label,
      href: href(`services-${name}`),
      current: name === open,
    }));
    const head = pageHead({ title: "Services", tabs, marks: !isAdministrator() && badge("Read only") });
    document.title = `${TABS[open]} · ${document.title}`;
    return [head, show(query)];
  };
}
