// The remotes: other stores that migrations read, and to which replication and backups write.

import { admin } from "../../api/services.js";
import { h } from "../../lib/dom.js";
import { confirmDialog, formDialog } from "../../ui/dialog.js";
import { input, select } from "../../ui/form.js";
import { card } from "../../ui/layout.js";
import { messageOf, notice, toast } from "../../ui/notice.js";
import { table } from "../../ui/table.js";
import { sentence } from "../cluster/runbooks.js";
import {
  adminButton,
  authorityField,
  dependentFields,
  filled,
  keyFields,
  keyOf,
  listIfAllowed,
  moreOptions,
  named,
  PATIENT,
  points,
  refreshable,
  rowButton,
  secretInput,
  showOutcome,
} from "./parts.js";

/** @import {Refresh} from "./parts.js" */
/** @typedef {{name: string, kind: string, endpoint: string, access_key: string, credentials_file?: string}} Remote */

export function remotesCard() {
  return refreshable(
    (signal) => listIfAllowed("remote/list", signal),
    (list, refresh) => {
      const text = "Other stores for migrations, replication and backups. A tier needs none: it has its own key.";
      const actions = adminButton("Add remote", () => addRemote(refresh), { icon: "plus" });
      const content = list
        ? remoteTable(list.remotes, refresh)
        : h("p", {}, "The list of remotes is for administrators.");
      return card({ title: "Remotes", text, actions }, content);
    },
  );
}

/**
 * @param {Remote[]} remotes
 * @param {Refresh} refresh
 */
function remoteTable(remotes, refresh) {
  if (remotes.length === 0) return h("p", {}, "There is no remote yet.");
  const buttons = (/** @type {Remote} */ { name }) => [
    rowButton("Check", name, () => checkRemote(name)),
    rowButton("Remove", name, () => removeRemote(name, refresh)),
  ];
  return table("Remotes", remotes, [
    { title: "Name", cell: ({ name }) => named(name) },
    { title: "Kind", kind: "short", cell: ({ kind }) => (kind === "s3" ? "S3" : "Azure") },
    { title: "Address", cell: ({ endpoint }) => endpoint },
    { title: "Access key", cell: ({ access_key, credentials_file }) => access_key || credentials_file },
    { title: "Actions", kind: "actions", cell: buttons },
  ]);
}

/** @param {Refresh} refresh */
async function addRemote(refresh) {
  /** @type {string[]} */
  let notes = [];
  const action = async (/** @type {import("../../ui/form.js").Values} */ values) => {
    const { name, kind, endpoint, sas_url, bucket, region, authority } = values;
    const texts = filled({ endpoint: endpoint?.trim(), sas_url: sas_url?.trim(), bucket, region, authority });
    const settings = { ...texts, key: kind === "s3" ? keyOf(values) : undefined };
    ({ notes } = await admin("remote/add", { name: name.trim(), settings }, PATIENT));
    await refresh();
  };
  const kinds = select("Kind", { name: "kind" }, [
    ["s3", "S3 server"],
    ["azure", "Azure container"],
  ]);
  const name = input("Name", { name: "name", required: true });
  if (
    await formDialog({ title: "Add remote", submit: "Check and add", action }, name, dependentFields(kinds, fieldsOf))
  ) {
    if (notes.length > 0) showOutcome("The remote is added", points(notes));
    else toast("The remote is added.");
  }
}

/** @param {string} kind */
function fieldsOf(kind) {
  if (kind === "azure")
    return secretInput("SAS URL", { name: "sas_url", required: true, hint: "It is never shown again." });
  const bucket = input("Bucket", { name: "bucket", hint: "For the check, if the key may not list buckets." });
  return [
    input("Address", { name: "endpoint", required: true, hint: "https://HOST:PORT" }),
    keyFields(),
    moreOptions(bucket, input("Region", { name: "region" }), authorityField()),
  ];
}

/** @param {string} name */
async function checkRemote(name) {
  const outcome = await admin("remote/check", { name }, PATIENT).then(
    ({ notes }) => [notice("good", "The remote answers, and takes the key."), points(notes)],
    (error) => notice("bad", sentence(messageOf(error))),
  );
  showOutcome(`Check of ${name}`, outcome);
}

/**
 * @param {string} name
 * @param {Refresh} refresh
 */
function removeRemote(name, refresh) {
  const action = async () => {
    await admin("remote/remove", { name });
    await refresh();
    toast(`The remote ${name} is removed.`);
  };
  const text =
    "Cairn forgets its address and key. The data there stays. Cairn refuses while something uses the remote.";
  return confirmDialog({ title: `Remove ${name}?`, submit: "Remove", action }, h("p", {}, text));
}
