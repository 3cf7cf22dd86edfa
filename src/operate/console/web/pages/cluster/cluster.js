// The page Cluster: whether the data is safe, what to do if not, and then the details.

import { session } from "../../api/session.js";
import { h } from "../../lib/dom.js";
import { href } from "../../lib/route.js";
import { icon } from "../../ui/icon.js";
import { empty, pageHead } from "../../ui/layout.js";
import { notice } from "../../ui/notice.js";
import { view } from "../../ui/view.js";
import { backupsCard } from "./backups.js";
import { capacityCard } from "./capacity.js";
import { readFigures, renewStatus, statusFeed } from "./figures.js";
import { healingCard, stuckCard } from "./healing.js";
import { jobsCard } from "./jobs.js";
import { diskButton, nodesCard } from "./nodes.js";
import { replicationCard } from "./replication.js";
import { RUNBOOKS, sentence, stepsOf } from "./runbooks.js";
import { shardsCard } from "./shards.js";
import { problemsOf, tolerances, UNKNOWN_VERDICT, verdictOf } from "./verdict.js";

/** @typedef {import("./figures.js").Figures} Figures */

/** A failed switch causes hundreds of problems of one kind. */
const SHOWN_OF_A_KIND = 3;

export function clusterPage() {
  const head = pageHead({ title: "Cluster" });
  const text = "Only administrators and viewers see the cluster. Ask an administrator for such a role.";
  if (!session().mark) return [head, empty({ icon: "lock", title: "You may not see this page", text })];
  const refresh = () => renewStatus().then(() => shown.reload());
  const load = () => {
    // A tab that was hidden still has its old verdict.
    if (!statusFeed.fresh && shown.querySelector(".verdict")) shown.classList.add("outdated");
    return readFigures();
  };
  /** @type {import("../../ui/view.js").View} */
  const shown = view({ load, render: (figures) => sections(figures, refresh), everySeconds: 3 });
  // The style sheet shows this verdict in place of the other while the view is outdated.
  const fallback = h("div", { class: "when-outdated" }, banner(UNKNOWN_VERDICT, stepsOf(RUNBOOKS.unknown)));
  return [head, fallback, shown, replicationCard()];
}

/**
 * @param {Figures} figures
 * @param {() => unknown} refresh
 */
function sections(figures, refresh) {
  const { status, heal } = figures;
  return [
    banner(
      verdictOf(figures),
      tolerances(figures).map((text) => h("p", {}, text)),
      problemList(status, refresh),
    ),
    status.upgrade && upgradeNotice(status.upgrade),
    status.notices.length > 0 && noticeList(status.notices),
    h("div", { class: "columns level" }, capacityCard(status), healingCard(figures)),
    heal && stuckCard(heal),
    nodesCard(figures, refresh),
    shardsCard(status),
    backupsCard(status, h("a", { href: href("services-backups") }, "Backups")),
    jobsCard(status.jobs, refresh),
  ];
}

/**
 * @param {import("./verdict.js").Verdict} verdict
 * @param {import("../../lib/dom.js").Child} explanation
 * @param {HTMLElement[]} [problems]
 */
function banner({ tone, title }, explanation, problems) {
  const head = h("div", { class: "verdict-head" }, icon(tone), h("div", {}, h("h2", {}, title), explanation));
  return h("section", { class: `verdict ${tone}`, "aria-label": "Health" }, head, problems);
}

/**
 * @param {Figures["status"]} status
 * @param {() => unknown} refresh
 */
function problemList(status, refresh) {
  const dead = status.disks.filter(({ state }) => state === "missing" || state === "failed");
  const buttons = dead.slice(0, SHOWN_OF_A_KIND).map((disk) => diskButton("Replace", disk, refresh));
  return problemsOf(status).map(({ kind, runbook, texts }) => {
    const found = firstOf(texts);
    const actions = kind === "disk_missing" && h("div", { class: "row" }, buttons);
    return h(
      "div",
      { class: "columns" },
      h("div", {}, h("h3", {}, runbook.short), found, actions),
      h("div", {}, h("strong", {}, "What to do"), stepsOf(runbook)),
    );
  });
}

/** @param {Figures["status"]["notices"]} notices */
function noticeList(notices) {
  const kinds = [...Map.groupBy(notices, ({ kind }) => kind).values()];
  const lines = kinds.flatMap((alike) => firstOf(alike.map(({ text }) => text)));
  return notice("info", h("strong", {}, "Notices"), lines);
}

/**
 * Shows the first messages of one kind, and counts the others.
 * @param {string[]} texts
 */
function firstOf(texts) {
  const more = texts.length - SHOWN_OF_A_KIND;
  const lines = more > 0 ? [...texts.slice(0, SHOWN_OF_A_KIND), `\`cairn admin status\` lists ${more} more`] : texts;
  return lines.map((text) => h("p", {}, sentence(text)));
}

/** @param {NonNullable<Figures["status"]["upgrade"]>} upgrade */
function upgradeNotice({ release, can_roll_back }) {
  const next = can_roll_back
    ? "You can still go back to the old release. `cairn server` finishes by itself. In a cluster, check `cairn cluster upgrade status`, then run `cairn cluster upgrade finish`"
    : "The old release cannot come back. If this message stays, run `cairn cluster upgrade finish` again";
  const text = sentence(`Features that need the new format are off. ${next}`);
  return notice("info", h("strong", {}, `An upgrade to release ${release} is under way`), h("p", {}, text));
}
