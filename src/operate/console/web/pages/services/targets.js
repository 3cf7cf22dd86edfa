// The targets of events: webhooks and message brokers.

import { admin } from "../../api/services.js";
import { session } from "../../api/session.js";
import { h } from "../../lib/dom.js";
import { count } from "../../lib/format.js";
import { confirmDialog, formDialog } from "../../ui/dialog.js";
import { check, input, select, textArea } from "../../ui/form.js";
import { card } from "../../ui/layout.js";
import { notice, toast } from "../../ui/notice.js";
import { table } from "../../ui/table.js";
import { deliveryBadge, deliveryTroubles, testTarget } from "./delivery.js";
import {
  adminButton,
  authorityField,
  dependentFields,
  filled,
  listIfAllowed,
  moreOptions,
  named,
  override,
  refreshable,
  refreshButton,
  rowButton,
  secretInput,
} from "./parts.js";

/** @import {Backlog, Target} from "./delivery.js" */
/** @import {Refresh} from "./parts.js" */

/** @type {Record<string, {title: string, example: string, topic?: string, secret: string}>} */
const KINDS = {
  webhook: {
    title: "Webhook",
    example: "https://HOST/PATH",
    secret: "Without a user, this is sent as a bearer token.",
  },
  kafka: { title: "Kafka", example: "kafka://HOST:PORT,… or tls://…", topic: "Topic", secret: "It needs a user." },
  nats: {
    title: "NATS",
    example: "nats://HOST:PORT,… or tls://…",
    topic: "Subject",
    secret: "Without a user, this is a token.",
  },
  amqp: {
    title: "AMQP",
    example: "amqp://HOST:PORT/VHOST or amqps://…",
    topic: "Routing key",
    secret: "It needs a user.",
  },
  redis: {
    title: "Redis",
    example: "redis://HOST:PORT/DATABASE or rediss://…",
    topic: "Key",
    secret: "The user is optional.",
  },
};

export function targetsPage() {
  const load = (/** @type {AbortSignal} */ signal) =>
    Promise.all([listIfAllowed("target/list", signal), admin("target/status", {}, { signal })]);
  return refreshable(load, ([list, status], refresh) => {
    const text = "A target gets the events of the buckets that name it under Settings, Notifications.";
    const actions = [refreshButton(refresh), adminButton("Add target", () => addTarget(refresh), { icon: "plus" })];
    return card(
      { title: "Event targets", text, actions },
      list ? targetTable(list.targets, status, refresh) : backlogTable(status.backlogs),
      deliveryTroubles(status.backlogs, refresh),
      status.left_out > 0 && h("p", { class: "hint" }, `${count(status.left_out)} less urgent backlogs are left out.`),
    );
  });
}

/**
 * @param {Target[]} targets
 * @param {{backlogs: Backlog[], left_out: number}} status
 * @param {Refresh} refresh
 */
function targetTable(targets, { backlogs, left_out }, refresh) {
  if (targets.length === 0) return h("p", {}, "There is no target yet.");
  const byTarget = Map.groupBy(backlogs, ({ target }) => target);
  const buttons = (/** @type {Target} */ { name }) => [
    rowButton("Test", name, () => testTarget(name)),
    rowButton("Remove", name, () => removeTarget(name, refresh)),
  ];
  return table("Event targets", targets, [
    { title: "Name", cell: ({ name }) => named(name) },
    { title: "Kind", kind: "short", cell: ({ kind }) => KINDS[kind]?.title ?? kind },
    { title: "Address", cell: ({ endpoint, topic }) => [endpoint, topic && h("p", { class: "hint" }, topic)] },
    { title: "Accounts", cell: ({ accounts }) => (accounts.includes("*") ? "All" : accounts.join(", ") || "None") },
    { title: "Delivery", kind: "short", cell: ({ name }) => deliveryBadge(byTarget.get(name) ?? [], left_out > 0) },
    { title: "Actions", kind: "actions", cell: buttons },
  ]);
}

/** @param {Backlog[]} backlogs */
function backlogTable(backlogs) {
  const rows = [...Map.groupBy(backlogs, ({ target }) => target)];
  const list = table("Deliveries", rows, [
    { title: "Name", cell: ([name]) => named(name) },
    { title: "Buckets", cell: ([, own]) => [...new Set(own.map(({ bucket }) => bucket))].join(", ") },
    { title: "Delivery", kind: "short", cell: ([, own]) => deliveryBadge(own) },
  ]);
  const hint = "You see only the deliveries. The list of targets is for administrators, as an address can be a secret.";
  return [rows.length > 0 ? list : h("p", {}, "No event waits."), h("p", { class: "hint" }, hint)];
}

/** @param {Refresh} refresh */
async function addTarget(refresh) {
  let added = "";
  /** @param {import("../../ui/form.js").Values} values */
  const action = async ({ name, accounts, jetstream, minio_envelope, sasl, endpoint, ...texts }) => {
    const settings = {
      ...filled({ ...texts, endpoint: endpoint.trim(), sasl: texts.user && sasl }),
      accounts: accounts.split(/[\s,]+/).filter(Boolean),
      jetstream: jetstream && true,
      minio_envelope: minio_envelope && true,
    };
    added = (await admin("target/add", { name: name.trim(), settings })).name;
    await refresh();
  };
  const kinds = Object.entries(KINDS).map(([kind, { title }]) => /** @type {[string, string]} */ ([kind, title]));
  const isAdded = await formDialog(
    { title: "Add target", submit: "Add and test", action },
    input("Name", {
      name: "name",
      required: true,
      hint: "Letters, digits and _-. The rules of buckets use this name.",
    }),
    dependentFields(select("Kind", { name: "kind" }, kinds), fieldsOf),
  );
  if (isAdded) await testTarget(added);
}

/** @param {string} kind */
function fieldsOf(kind) {
  const { example, topic, secret } = KINDS[kind];
  const choices = (/** @type {string[]} */ ...all) => all.map((one) => /** @type {[string, string]} */ ([one, one]));
  const accounts = "The accounts whose buckets may use the target, with commas between them, or * for all.";
  return [
    input("Address", { name: "endpoint", required: true, hint: example }),
    topic && input(topic, { name: "topic", required: kind !== "amqp" }),
    kind === "amqp" && input("Exchange", { name: "exchange", hint: "Without one, the routing key names a queue." }),
    kind === "nats" &&
      check("Use JetStream", { name: "jetstream", hint: "Otherwise an event is lost unless somebody subscribes." }),
    kind === "redis" && select("Format", { name: "format" }, choices("stream", "namespace", "access")),
    h(
      "div",
      { class: "fields" },
      input("User", { name: "user", hint: "Optional." }),
      secretInput("Password or token", { name: "secret", hint: `${secret} It is never shown again.` }),
    ),
    kind === "kafka" && select("Login method", { name: "sasl" }, choices("plain", "scram-sha-256", "scram-sha-512")),
    input("Accounts", { name: "accounts", required: true, value: session().account_name, hint: accounts }),
    moreOptions(
      kind === "webhook" &&
        secretInput("Signing key", { name: "signing_key", hint: "Adds the header X-Cairn-Signature." }),
      kind === "amqp" &&
        input("Exchange type", { name: "exchange_type", hint: "With a type, Cairn declares the exchange." }),
      check("Send events in MinIO's form", { name: "minio_envelope" }),
      authorityField(),
      textArea("Client certificate", { name: "client_certificate", rows: 3 }),
      textArea("Key of the client certificate", { name: "client_key", rows: 3, autocomplete: "off" }),
    ),
  ];
}

/**
 * @param {string} name
 * @param {Refresh} refresh
 */
function removeTarget(name, refresh) {
  const hint = "Their waiting events and all their later events for this target are lost for good.";
  const forced = override(
    "--force",
    notice("bad", check("Remove it although buckets use it", { name: "force", hint })),
  );
  const action = async (/** @type {import("../../ui/form.js").Values} */ { force }) => {
    await admin("target/remove", { name, force: Boolean(force) }).catch(forced.offer);
    await refresh();
    toast(`The target ${name} is removed.`);
  };
  const text = "Its address and its secrets are deleted. Cairn refuses while buckets have rules or events for it.";
  return confirmDialog({ title: `Remove ${name}?`, submit: "Remove", action }, h("p", {}, text), forced.place);
}
