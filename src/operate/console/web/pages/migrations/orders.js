// Verifies, finishes, resumes and cancels a migration, with the questions of `cairn migrate`.

import { admin } from "../../api/services.js";
import { h } from "../../lib/dom.js";
import { href } from "../../lib/route.js";
import { confirmDialog, formDialog } from "../../ui/dialog.js";
import { check } from "../../ui/form.js";
import { notice } from "../../ui/notice.js";
import { moreOptions, PATIENT, points, showOutcome } from "../services/parts.js";
import { copiesOf, proofDetails } from "./proof.js";

/** @import {Values} from "../../ui/form.js" */
/** @import {Migration} from "./migrations.js" */

const ORDERS = { Verify: verify, Finish: finish, Cancel: cancel, Resume: resume };

/**
 * Asks about the newest state of a migration, and then gives the order.
 * @param {keyof typeof ORDERS} verb
 * @param {string} bucket
 */
export async function askAndOrder(verb, bucket) {
  const { migrations } = await admin("migration/status", { bucket });
  /** @type {string[]} */
  let notes = [];
  await ORDERS[verb](migrations[0], async (parameters) => {
    ({ notes } = await admin(`migration/${verb.toLowerCase()}`, { bucket, ...parameters }, PATIENT));
  });
  if (notes.length > 0) showOutcome(`Notes on ${bucket}`, points(notes.map((note) => `Note: ${note}`)));
}

/** @typedef {(migration: Migration, order: (parameters: object) => Promise<void>) => Promise<unknown>} Question */

/** @type {Question} */
function verify({ bucket }, order) {
  return formDialog(
    { title: `Verify ${bucket}`, submit: "Verify", action: ({ deep }) => order({ deep: Boolean(deep) }) },
    h("p", {}, "Cairn compares the bucket with its source, and writes a report. The migration then goes on."),
    check("Also read every body on both sides", { name: "deep", hint: "This downloads the whole source again." }),
  );
}

/** @type {Question} */
function finish(migration, order) {
  const { bucket, proof, write_back } = migration;
  const hidden = hiddenCopies(migration);
  const action = async (/** @type {Values} */ { fate, accept, force }) => {
    // The answer covers only the shown copies. If the last pass finds more, the source stays attached.
    const choice = fate === "keep" ? "keep" : { "free-up-to": hidden.versions };
    const give = () => order({ hidden: choice, force: Boolean(force), accept: accept && proof?.report });
    if (!force) return give();
    const effect =
      "The source is detached whatever the proof finds. Keys that have not arrived answer 404 from then on.";
    const parts = { title: "Finish by force?", submit: "Finish by force", name: bucket, action: give };
    if (!(await confirmDialog(parts, notice("bad", effect)))) throw new Error("Nothing was changed.");
  };
  const acceptance =
    "The keys in the report stay as they are in Cairn, or stay missing. Any other finding still stops the finish.";
  return formDialog(
    { title: `Finish ${bucket}?`, submit: "Finish", action },
    h("p", {}, "Finish when nobody writes to the source any more. Cairn runs a last pass, and compares both sides."),
    h(
      "p",
      {},
      "If they are equal, it detaches the source, and the bucket's lifecycle rules and quota start. Otherwise the migration goes on.",
    ),
    hidden.versions > 0 && fateQuestion(migration, hidden),
    write_back && notice("warning", "Write-back goes on afterwards: a delete in Cairn also deletes at the source."),
    proof &&
      !proof.equal && [
        proofDetails(bucket, proof),
        check("Accept exactly the findings of this report", { name: "accept", hint: acceptance }),
      ],
    moreOptions(check("Finish in spite of all findings", { name: "force", hint: "Also those that nobody has seen." })),
  );
}

/**
 * Returns the hidden copies of the last pass, or those of the proof after it if they are more.
 * @param {Migration} migration
 */
function hiddenCopies({ hidden = { keys: 0, versions: 0, bytes: 0 }, proof, needs_hidden_choice }) {
  return needs_hidden_choice && proof?.hidden && proof.hidden.versions > hidden.versions ? proof.hidden : hidden;
}

/** @type {(migration: Migration, hidden: import("./proof.js").Copies) => HTMLElement} */
function fateQuestion({ state }, hidden) {
  const radio = { type: "radio", name: "fate", required: true };
  return notice(
    "warning",
    h("strong", {}, `Cairn has copies that the source no longer has: ${copiesOf(hidden)}.`),
    state === "held" && h("p", {}, "Was the source emptied by mistake?"),
    check("Keep them", { ...radio, value: "keep", hint: "They become ordinary objects, which clients see." }),
    check("Free them", { ...radio, value: "free", hint: "This destroys them for good." }),
  );
}

/** @type {Question} */
function cancel({ bucket, complete_pass, hidden, write_back }, order) {
  const effects = [
    "The source is detached without a proof. The copies stay, and keys that have not arrived answer 404",
    "Keys that clients delete from now on come back at another start",
    complete_pass === 0 && "No pass is complete, so keys are missing",
    hidden && hidden.versions > 0 && `The hidden copies become ordinary objects: ${copiesOf(hidden)}`,
  ].filter((text) => typeof text === "string");
  const action = (/** @type {Values} */ { keep }) => order({ keep_write_back: Boolean(keep) });
  const hint = "Writes and deletes in the bucket then still reach the source.";
  const settings = h("a", { href: href("settings", { bucket }) }, "the bucket's settings");
  return confirmDialog(
    { title: `Cancel the migration of ${bucket}?`, submit: "Detach the source", name: bucket, action },
    notice("warning", h("strong", {}, "This cannot be undone"), points(effects)),
    write_back && [
      check("Keep the write-back", { name: "keep", required: true, hint }),
      h("p", {}, "To end the write-back instead, first delete its replication rule in ", settings, "."),
    ],
  );
}

/** For a migration that is held, stopped or suspended. @type {Question} */
function resume({ bucket, state, hidden }, order) {
  const action = (/** @type {Values} */ { accept }) =>
    order({ allow_removals: state === "held", accept_source: Boolean(accept) });
  const hint = "Only if the objects have really moved to another store.";
  const content = {
    held: h(
      "p",
      {},
      `You accept that the source has lost ${hidden ? copiesOf(hidden) : "many keys"}. Clients stop seeing these copies. Nothing is destroyed before the finish.`,
    ),
    suspended: h(
      "p",
      {},
      "Clients see the source again at once. Resume only if the source is still in use. If the migration had ended before the restore, cancel it instead.",
    ),
    stopped: check("Take the store that answers at the address now as the source", { name: "accept", hint }),
  }[state];
  return formDialog({ title: `Resume ${bucket}?`, submit: "Resume", action }, content);
}
