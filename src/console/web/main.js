// Starts the console: signs in, builds the frame, and shows the page of each URL.

import { confirmSession, session, signIns, signOut } from "./api/session.js";
import { byId, fill, h } from "./lib/dom.js";
import { duration } from "./lib/format.js";
import { currentRoute, href } from "./lib/route.js";
import { sleep, untilVisible } from "./lib/tasks.js";
import { ACCESS_PAGES } from "./pages/access/pages.js";
import { bucketsPage } from "./pages/buckets/buckets.js";
import { settingsPage } from "./pages/buckets/settings.js";
import { clusterPage } from "./pages/cluster/cluster.js";
import { healthMark } from "./pages/cluster/health-mark.js";
import { objectPage } from "./pages/objects/object.js";
import { objectsPage } from "./pages/objects/objects.js";
import { showSignIn } from "./pages/sign-in.js";
import { usagePage } from "./pages/usage/usage.js";
import { button } from "./ui/button.js";
import { icon } from "./ui/icon.js";
import { empty, pageHead } from "./ui/layout.js";
import { messageOf, notice } from "./ui/notice.js";
import { uploadPanel } from "./uploads/panel.js";

/** @typedef {(query: URLSearchParams) => import("./lib/dom.js").Child} Page */

/**
 * The first page of a section is the target of its link.
 * @type {{label: string, icon: import("./ui/icon.js").IconName, needsMark?: true, pages: Record<string, Page>}[]}
 */
const SECTIONS = [
  {
    label: "Buckets",
    icon: "bucket",
    pages: { buckets: bucketsPage, objects: objectsPage, object: objectPage, settings: settingsPage },
  },
  { label: "Access", icon: "key", pages: ACCESS_PAGES },
  { label: "Cluster", icon: "cluster", needsMark: true, pages: { cluster: clusterPage } },
  { label: "Usage", icon: "chart", needsMark: true, pages: { usage: usagePage } },
];
const HEARTBEAT_MILLISECONDS = 4000;

function showPage() {
  const route = currentRoute();
  const name = route.page || "buckets";
  const open = SECTIONS.find((section) => Object.hasOwn(section.pages, name));
  const links = SECTIONS.filter((section) => !section.needsMark || session().mark).map((section) => {
    const attributes = { href: href(Object.keys(section.pages)[0]), "aria-current": section === open && "page" };
    return h("a", attributes, icon(section.icon), section.label);
  });
  fill(byId("sections"), links);
  fill(byId("page"), (open?.pages[name] ?? missingPage)(route.query)).focus({ preventScroll: true });
  byId("page").scrollTo(0, 0);
}

function missingPage() {
  const action = h("a", { class: "button", href: href("buckets") }, "Show the buckets");
  const text = "The address may be incomplete.";
  return [pageHead({ title: "No such page" }), empty({ icon: "search", title: "Nothing is here", text, action })];
}

function showFrame() {
  const { arn, account_name, mark } = session();
  document.body.prepend(/** @type {HTMLTemplateElement} */ (byId("shell")).content);
  byId("skip").onclick = () => byId("page").focus();
  byId("page").after(uploadPanel());
  if (mark) byId("sections").after(healthMark());
  const name = arn.includes("/") ? arn.slice(arn.lastIndexOf("/") + 1) : account_name;
  const account = arn.includes("/") ? `Account ${account_name}` : "Owner of the account";
  const standing = mark ? { admin: "Administrator", viewer: "Viewer" }[mark] : account;
  fill(
    byId("visitor"),
    h("p", { title: arn }, h("strong", {}, name), h("span", { class: "hint" }, standing)),
    themeSwitch(),
    button("", signOut, { kind: "quiet", icon: "leave", label: "Sign out" }),
  );
}

function themeSwitch() {
  const { dataset } = document.documentElement;
  const names = Object.entries({ system: "System theme", light: "Light theme", dark: "Dark theme" });
  const options = names.map(([value, text]) => h("option", { value, selected: value === dataset.theme }, text));
  const made = h("select", { "aria-label": "Theme" }, options);
  made.onchange = () => {
    dataset.theme = made.value;
    localStorage.setItem("cairn-theme", made.value);
  };
  return made;
}

/** Notices an outage or the end of the sign-in, even on a page that asks for nothing. */
async function watchConnection() {
  const age = h("span", { "aria-live": "off" });
  for (let answered = Date.now(); ; ) {
    await sleep(HEARTBEAT_MILLISECONDS).then(untilVisible);
    try {
      await confirmSession();
      answered = Date.now();
      fill(byId("connection"));
    } catch (error) {
      fill(age, ` The last answer came ${duration((Date.now() - answered) / 1000)} ago.`);
      if (!age.isConnected) fill(byId("connection"), notice("warning", h("strong", {}, messageOf(error)), age));
    }
  }
}

signIns.addEventListener("ended", showSignIn);
fill(byId("starting"), "Loading…");
// During an outage the stored sign-in is enough for the frame, and each view says what is wrong.
await confirmSession().catch(() => {});
byId("starting").remove();
showFrame();
showPage();
addEventListener("hashchange", showPage);
watchConnection();
