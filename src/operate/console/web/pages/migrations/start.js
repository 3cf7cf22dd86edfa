// Starts migrations in two dialogs: the source, and then the plan. Nothing is stored until the plan is accepted.

import { admin } from "../../api/services.js";
import { fill, h } from "../../lib/dom.js";
import { count } from "../../lib/format.js";
import { mapFew } from "../../lib/tasks.js";
import { confirmDialog, formDialog } from "../../ui/dialog.js";
import { check, input, select, textArea } from "../../ui/form.js";
import { messageOf, notice } from "../../ui/notice.js";
import {
  authorityField,
  dependentFields,
  filled,
  keyFields,
  keyOf,
  moreOptions,
  PATIENT,
  points,
  showOutcome,
} from "../services/parts.js";
import { mergedPoints, planTable, surveyAll, surveyOne } from "./plan.js";

/** @import {Values} from "../../ui/form.js" */
/** @import {Remote} from "../services/remotes.js" */
/** @import {Candidate, Start} from "./plan.js" */
/**
 * @typedef {{is_minio: boolean, identities: {kind: string, name: string, outcome: string, notes: string[]}[]}} Users
 * @typedef {object} Plan
 * @property {Candidate[]} candidates
 * @property {string[]} notes
 * @property {string} [address] that of an S3 server
 * @property {{name: string, settings: object}} [newRemote]
 * @property {{remote: string, account?: string}} [users] the order that imports them
 * @typedef {{started: number, notes: string[], failures: string[]}} Outcome
 */

/** No remote can have these names. */
const [NEW_SERVER, FOLDER] = ["", "/"];
const ADDRESS_MUST_STAY =
  "Give an address that will stay with the old server. If its name is to lead to Cairn later, use another one.";

/** @param {import("../services/parts.js").Refresh} refresh */
export async function startMigration(refresh) {
  /** @type {{remotes: Remote[]}} */
  const { remotes } = await admin("remote/list", {});
  const progress = h("p", { class: "hint", role: "status" });
  /** @type {Outcome | undefined} */
  let outcome;
  const action = async (/** @type {Values} */ values) => {
    const report = (/** @type {string} */ text) => void fill(progress, text);
    const plan = await makePlan(values, remotes, report).finally(() => report(""));
    if (!progress.isConnected) return;
    outcome = await confirmPlan(plan);
    if (!outcome) throw new Error("Nothing was started.");
  };
  const known = remotes.map(({ name, endpoint }) => /** @type {[string, string]} */ ([name, `${name} (${endpoint})`]));
  const choices = select("Source", { name: "remote" }, [
    [NEW_SERVER, "An S3 server, such as MinIO"],
    ...known,
    [FOLDER, "A folder on Cairn's machines"],
  ]);
  const fields = dependentFields(choices, (choice) => sourceFields(choice, remotes));
  await formDialog({ title: "Start a migration", submit: "Show the plan", action }, fields, progress);
  await refresh();
  if (outcome) showStarted(outcome);
}

/**
 * @param {string} choice
 * @param {Remote[]} remotes
 */
function sourceFields(choice, remotes) {
  const isS3 = choice === NEW_SERVER || remotes.some(({ name, kind }) => name === choice && kind === "s3");
  const path = isS3
    ? input("Bucket", { name: "path", hint: "BUCKET or BUCKET/PREFIX. Leave it empty to move all buckets." })
    : input(choice === FOLDER ? "Path" : "Prefix", { name: "path", required: choice === FOLDER });
  const target = input("Bucket in Cairn", { name: "target", required: !isS3, hint: "BUCKET or BUCKET/PREFIX." });
  const users = "When all buckets move. This needs the key of an administrator of MinIO.";
  return [
    choice === NEW_SERVER && [
      input("Address", { name: "endpoint", required: true, hint: ADDRESS_MUST_STAY }),
      keyFields(),
    ],
    path,
    isS3 ? check("Bring the users and their keys too", { name: "users", checked: true, hint: users }) : target,
    moreOptions(
      isS3 && target,
      input("Owner", { name: "account", hint: "The account that gets the buckets. By default, yours." }),
      input("Bandwidth in MiB/s", { name: "bandwidth", type: "number", min: 1, hint: "For each bucket." }),
      textArea("Keys to leave out", { name: "exclude", rows: 2, hint: "One pattern on each line, such as tmp/*" }),
      isS3 && check("Only the latest versions", { name: "latest_only" }),
      isS3 && check("Write back", { name: "write_back", hint: "Clients' writes and deletes also reach the source." }),
      check("Start again where a migration has finished", { name: "again", hint: "Keys deleted in Cairn come back." }),
      choice === NEW_SERVER && [input("Region", { name: "region" }), authorityField()],
    ),
  ];
}

/**
 * A new remote exists only while the server examines it, so a declined plan leaves nothing behind.
 * @param {Values} values
 * @param {Remote[]} remotes
 * @param {(text: string) => void} report
 * @returns {Promise<Plan>}
 */
async function makePlan(values, remotes, report) {
  const chosen = remotes.find(({ name }) => name === values.remote);
  if (values.remote !== NEW_SERVER) return examine(values, chosen, report);
  const endpoint = values.endpoint.trim().replace(/\/$/, "");
  // With a second remote for the same server, a repeat could not complete an interrupted start.
  const known = remotes.find((one) => one.endpoint === endpoint && one.access_key === keyOf(values).access_key);
  if (known) {
    const plan = await examine(values, known, report);
    return { ...plan, notes: [...plan.notes, `The remote “${known.name}” exists, and keeps its key and settings`] };
  }
  const name = nameFor(endpoint, remotes);
  const { path, region, authority } = values;
  const settings = { endpoint, key: keyOf(values), ...filled({ bucket: path.trim(), region, authority }) };
  report("Asking the source…");
  const remote = await admin("remote/add", { name, settings }, PATIENT);
  try {
    const plan = await examine(values, remote, report);
    const stored = `The server and its key will be stored as the remote “${name}”`;
    return { ...plan, newRemote: { name, settings }, notes: [...plan.notes, ...remote.notes, stored] };
  } finally {
    await admin("remote/remove", { name });
  }
}

/**
 * Returns a free name such as "minio-internal".
 * @param {string} endpoint
 * @param {Remote[]} remotes
 */
function nameFor(endpoint, remotes) {
  const host = endpoint.toLowerCase().match(/^https?:\/\/([^/@?#]+?)(:\d+)?$/)?.[1];
  if (!host) throw new Error("The address must have only a scheme, a host and perhaps a port: https://minio:9000");
  const stem = (host.match(/[a-z0-9]+/g) ?? []).join("-").slice(0, 56);
  let name = stem;
  for (let number = 2; remotes.some((remote) => remote.name === name); number++) name = `${stem}-${number}`;
  return name;
}

/**
 * @param {Values} values
 * @param {Remote | undefined} remote missing for a folder
 * @param {(text: string) => void} report
 * @returns {Promise<Plan>}
 */
async function examine(values, remote, report) {
  const path = values.path.trim();
  if (!remote && !path.startsWith("/")) throw new Error("The path of a folder must begin with a slash.");
  const start = startOf(values, [remote?.name, path].filter(Boolean).join("/"));
  const address = remote?.kind === "s3" ? remote.endpoint : undefined;
  if (!remote || !address || path) return { candidates: await surveyOne(start), notes: [], address };
  if (start.selection.target) throw new Error("“Bucket in Cairn” needs one bucket of the source. Name it too.");
  const candidates = await surveyAll(start, report);
  if (candidates.length === 0) throw new Error("The key sees no bucket there. Check that this is the old server.");
  if (!values.users) return { candidates, notes: [], address };
  const users = { remote: remote.name, account: start.selection.account };
  const { notes, failures } = await importUsers({ ...users, dry_run: true });
  return { candidates, notes: [...notes, ...failures], address, users };
}

/** @type {(values: Values, source: string) => Start} */
function startOf({ target, account, exclude, bandwidth, latest_only, write_back, again }, source) {
  const places = filled({ target: target.trim(), account: account.trim() });
  const selection = { source, ...places, exclude: exclude.match(/[^\r\n]+/g) ?? [], latest_only: Boolean(latest_only) };
  const limit = bandwidth ? { bytes_per_second: Number(bandwidth) * 2 ** 20 } : {};
  return { selection, write_back: Boolean(write_back), again: Boolean(again), ...limit };
}

/** @param {{remote: string, account?: string, dry_run?: boolean}} order */
async function importUsers(order) {
  /** @type {Users} */
  let found;
  try {
    found = await admin("migration/identities", order, PATIENT);
  } catch (error) {
    return { notes: [], failures: [`The users cannot be imported: ${messageOf(error)}`] };
  }
  const none = "The source is no MinIO, so its users and keys cannot be read. Create them under Access";
  if (!found.is_minio) return { notes: [none], failures: [] };
  const { skipped = [], arriving = [] } = Object.groupBy(found.identities, ({ outcome }) =>
    outcome === "skipped" ? "skipped" : "arriving",
  );
  const kinds = [...Map.groupBy(arriving, ({ kind }) => kind)].map(([kind, alike]) => `${kind}: ${alike.length}`);
  const summary = `${order.dry_run ? "To import" : "Imported"}: ${kinds.join(", ") || "no user"}`;
  const told = (/** @type {Users["identities"][0]} */ { kind, name, notes }) =>
    `${kind} “${name}”: ${notes.join("; ")}`;
  const adapted = arriving.filter(({ notes }) => notes.length > 0).map((line) => `Adapted: ${told(line)}`);
  const notes = [`${summary}. MinIO's root key is not among them`, ...adapted];
  return { notes, failures: skipped.map((line) => `Skipped: ${told(line)}`) };
}

/**
 * Shows the plan, and starts if the visitor agrees.
 * @param {Plan} plan
 */
async function confirmPlan(plan) {
  const { candidates, notes, address } = plan;
  const chosen = new Set(candidates.filter(({ canStart }) => canStart));
  /** @type {Outcome | undefined} */
  let outcome;
  const action = async () => {
    if (chosen.size === 0 && !plan.users) throw new Error("No bucket is chosen.");
    outcome = await carryOut(plan, [...chosen]);
  };
  const effects = mergedPoints(candidates, (one) => one.effects.map(({ text }) => text));
  const remarks = [mergedPoints(candidates, (one) => one.remarks), points(notes)];
  const content = [
    planTable(candidates, chosen),
    remarks,
    address &&
      notice("info", `Cairn reads from ${address} until the finish, so this address must stay with the old server.`),
    effects && notice("warning", h("strong", {}, "This cannot be undone"), effects),
  ];
  const parts = { title: "The plan", wide: true, submit: "Start", action };
  await (effects ? confirmDialog({ ...parts, name: "yes" }, content) : formDialog(parts, content));
  return outcome;
}

/**
 * @param {Plan} plan
 * @param {Candidate[]} chosen
 * @returns {Promise<Outcome>}
 */
async function carryOut({ newRemote, users, candidates }, chosen) {
  if (newRemote) await admin("remote/add", newRemote, PATIENT);
  // The users come first, so that their keys work as soon as a bucket is there.
  /** @type {Outcome} */
  const outcome = { started: 0, ...(users ? await importUsers(users) : { notes: [], failures: [] }) };
  await mapFew(chosen, async ({ name, start, effects }) => {
    // The consent covers only the locks that the plan has shown.
    const accept_effects = effects.some(({ kind }) => kind === "object-lock" || kind === "default-retention");
    try {
      const { notes } = await admin("migration/start", { ...start, accept_effects }, PATIENT);
      outcome.notes.push(...notes.map((/** @type {string} */ note) => `Note: ${note}`));
      outcome.started++;
    } catch (error) {
      outcome.failures.push(`Not started: ${name}. ${messageOf(error)}`);
    }
  });
  const blocked = candidates.filter(({ standing }) => standing === "left-out");
  outcome.failures.push(...blocked.map(({ name, remarks }) => `Not started: ${name}. ${remarks.join(". ")}`));
  return outcome;
}

/** @param {Outcome} outcome */
function showStarted({ started, notes, failures }) {
  const next = "Once clients use Cairn, their writes win over the source. Finish when nobody writes to the source.";
  showOutcome(
    count(started, "bucket is migrating", "buckets are migrating"),
    failures.length > 0 && notice("bad", h("strong", {}, "Mend this, and start again"), points(failures)),
    started > 0 && h("p", {}, next),
    points([...new Set(notes)]),
  );
}
