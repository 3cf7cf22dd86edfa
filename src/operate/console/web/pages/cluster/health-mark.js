// The cluster's state in two or three words, in the sidebar of every page.

import { isError } from "../../api/http.js";
import { fill, h } from "../../lib/dom.js";
import { href } from "../../lib/route.js";
import { sleep, untilVisible } from "../../lib/tasks.js";
import { icon } from "../../ui/icon.js";
import { announce } from "../../ui/notice.js";
import { healerDoubts, healFeed, statusFeed } from "./figures.js";
import { UNKNOWN_VERDICT, verdictOf } from "./verdict.js";

/** Longer than the pause of the page Cluster, so the mark asks nothing while that page is open. */
const PAUSE_MILLISECONDS = 4500;

export function healthMark() {
  const mark = h("a", { class: "health-mark", href: href("cluster") }, icon("clock"), h("span", {}, "Checking health"));
  const show = () => {
    const status = statusFeed.fresh;
    const { tone, title, short } = status ? verdictOf({ status, heal: healFeed.fresh }) : UNKNOWN_VERDICT;
    if (!statusFeed.ended || title === mark.title) return;
    if (mark.title && short !== mark.textContent) announce(title);
    Object.assign(fill(mark, icon(tone), h("span", {}, short)), { title, className: `health-mark ${tone}` });
  };
  for (const feed of [statusFeed, healFeed]) feed.addEventListener("change", show);
  watch(show);
  return mark;
}

/** @param {() => void} show also runs while a request hangs, because the last answer grows old */
async function watch(show) {
  for (; ; await sleep(1000)) {
    await untilVisible();
    show();
    const isDue = !statusFeed.running && Date.now() - statusFeed.ended >= PAUSE_MILLISECONDS;
    // The feeds keep their errors.
    if (isDue && !isError(statusFeed.error, 403)) ask().catch(() => {});
  }
}

async function ask() {
  const status = await statusFeed.ask();
  // Only the healer knows whether endangered blobs are unreadable.
  if (status.degraded_blobs || healerDoubts()) await healFeed.ask();
}
