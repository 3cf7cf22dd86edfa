// The head that the pages of Activity share.

import { session } from "../../api/session.js";
import { href } from "../../lib/route.js";
import { pageHead } from "../../ui/layout.js";

/** @param {"activity" | "activity-trace"} page */
export function activityHead(page) {
  const tabs = Object.entries({ activity: "Last 15 minutes", "activity-trace": "Live requests" }).map(
    ([name, label]) => ({ label, href: href(name), current: name === page }),
  );
  return pageHead({ title: "Activity", tabs: session().mark === "admin" ? tabs : undefined });
}
