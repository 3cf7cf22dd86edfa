// Shows and changes the retention and the legal hold of a version.

import { isError } from "../../api/http.js";
import { ifAllowed } from "../../api/rights.js";
import { s3, s3Xml } from "../../api/services.js";
import { h } from "../../lib/dom.js";
import { time } from "../../lib/format.js";
import { element, text } from "../../lib/xml.js";
import { button } from "../../ui/button.js";
import { confirmDialog, formDialog } from "../../ui/dialog.js";
import { check, input, select } from "../../ui/form.js";
import { card, facts } from "../../ui/layout.js";
import { view } from "../../ui/view.js";

/** @typedef {import("./stored.js").Place} Place */
/** @typedef {{mode: string, until: string}} Retention both are empty if there is none */

/** @type {Record<string, string>} */
const MODES = { "": "None", GOVERNANCE: "Governance", COMPLIANCE: "Compliance" };
const HIDDEN = "You may not read this.";

/** @param {Place} place */
export function lockCard(place) {
  /** @type {import("../../ui/view.js").View} */
  const shown = view({
    load: (signal) => Promise.all([read(place, "retention", signal), read(place, "legal-hold", signal)]),
    render: ([retained, held]) => {
      made.hidden = !!retained.isHidden && !!held.isHidden;
      if (retained.isOff || held.isOff) return h("p", { class: "muted" }, "Object lock is off for this bucket.");
      const retention = { mode: text(retained.root, "Mode"), until: text(retained.root, "RetainUntilDate") };
      const isHeld = text(held.root, "Status") === "ON";
      const reload = async (/** @type {boolean} */ isChanged) => isChanged && shown.reload();
      return [
        facts([
          ["Retention", retained.isHidden ? HIDDEN : describe(retention)],
          ["Legal hold", held.isHidden ? HIDDEN : isHeld ? "On" : "Off"],
        ]),
        h(
          "div",
          { class: "row" },
          !retained.isHidden &&
            ifAllowed(
              { action: "s3:PutObjectRetention", ...place },
              button("Change retention", () => editRetention(place, retention).then(reload)),
            ),
          !held.isHidden &&
            ifAllowed(
              { action: "s3:PutObjectLegalHold", ...place },
              button(holdAction(isHeld), () => switchHold(place, isHeld).then(reload)),
            ),
        ),
      ];
    },
  });
  const made = card({ title: "Lock" }, shown);
  return made;
}

/**
 * HEAD leaves out both a missing lock and one that the visitor may not read. This request tells them apart.
 * @param {Place} place
 * @param {string} part
 * @param {AbortSignal} signal
 */
async function read(place, part, signal) {
  try {
    return { root: await s3Xml("GET", { ...place, [part]: "" }, { signal }) };
  } catch (error) {
    if (!isError(error, 403, "InvalidRequest", "NoSuchObjectLockConfiguration")) throw error;
    return { isHidden: isError(error, 403), isOff: isError(error, "InvalidRequest") };
  }
}

/** @param {Retention} retention */
function describe({ mode, until }) {
  return mode ? `${MODES[mode]}, ${Date.parse(until) > Date.now() ? "until" : "ended"} ${time(until)}` : "None";
}

/** @param {boolean} isHeld */
function holdAction(isHeld) {
  return isHeld ? "Lift legal hold" : "Set legal hold";
}

/**
 * @param {Place} place
 * @param {boolean} isHeld
 */
function switchHold(place, isHeld) {
  const document = element("LegalHold", element("Status", isHeld ? "OFF" : "ON"));
  const action = () => s3("PUT", { ...place, "legal-hold": "" }, { document });
  return formDialog(
    { title: `${holdAction(isHeld)}?`, submit: holdAction(isHeld), action },
    h("p", {}, "Nobody can delete a version while it has a legal hold."),
  );
}

/**
 * @param {Place} place
 * @param {Retention} before
 */
function editRetention(place, before) {
  const shownTime = before.until && localTime(new Date(before.until));
  const action = async (/** @type {import("../../ui/form.js").Values} */ { mode, end, bypass }) => {
    if (mode && !end) throw new Error("Choose when the retention ends.");
    // The field has no seconds, so its unchanged value would shorten the retention.
    const until = mode && end !== shownTime ? new Date(end).toISOString() : before.until;
    if (mode === "COMPLIANCE" && !(await confirmCompliance(until))) throw new Error("Nothing was changed.");
    const document = element("Retention", mode ? [element("Mode", mode), element("RetainUntilDate", until)] : []);
    const headers = { "x-amz-bypass-governance-retention": bypass && "true" };
    await s3("PUT", { ...place, retention: "" }, { document, headers });
  };
  const hint = "A user with a special right can end a governance retention early. Compliance binds everybody.";
  return formDialog(
    { title: "Change retention", submit: "Save", action },
    select("Mode", { name: "mode", value: before.mode || "GOVERNANCE", hint }, Object.entries(MODES)),
    input("Keep until", { name: "end", type: "datetime-local", value: shownTime, max: "9999-12-30T00:00" }),
    before.mode === "GOVERNANCE" &&
      check("Bypass governance", { name: "bypass", hint: "Needed to shorten the retention, or to change its mode." }),
  );
}

/** @param {string} until */
function confirmCompliance(until) {
  return confirmDialog(
    { title: `Lock until ${time(until)}?`, submit: "Lock", action: () => {} },
    h("p", {}, "Nobody can delete this version or shorten its retention before then. That includes administrators."),
  );
}

/** @param {Date} date */
function localTime(date) {
  return new Date(date.getTime() - date.getTimezoneOffset() * 60_000).toISOString().slice(0, 16);
}
