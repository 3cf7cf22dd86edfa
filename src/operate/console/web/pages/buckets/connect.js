// The tab "Connect": the endpoint of a bucket, and ready lines for the usual clients.

import { may, visibleBuckets } from "../../api/rights.js";
import { session } from "../../api/session.js";
import { ENDPOINT_IS_A_GUESS, s3Endpoint } from "../../lib/addresses.js";
import { fill, h } from "../../lib/dom.js";
import { copyButton } from "../../ui/button.js";
import { editable, edited, input, select } from "../../ui/form.js";
import { card, facts, source } from "../../ui/layout.js";
import { notice } from "../../ui/notice.js";
import { view } from "../../ui/view.js";
import { bucketHead } from "../bucket-head.js";
import { folderOf, typedFolder } from "../objects/keys.js";
import { incompleteAddress } from "../objects/objects.js";
import { CLIENTS, keyLine } from "./connect-lines.js";

/** @typedef {import("./connect-lines.js").Wish["task"]} Task */

const EXAMPLE_FILE = "file.txt";
/** @type {{task: Task, title: string, action: string}[]} */
const TASKS = [
  { task: "list", title: "List a folder", action: "s3:ListBucket" },
  { task: "upload", title: "Upload a file", action: "s3:PutObject" },
  { task: "download", title: "Download a file", action: "s3:GetObject" },
];
/** @type {Record<string, string>} */
const REMARKS = {
  mc: "The first line saves the key in mc's settings, under the alias “cairn”.",
  boto3: "This is Python. Run it from the same shell.",
};

/** @param {URLSearchParams} query */
export function connectPage(query) {
  const given = query.get("bucket");
  if (!given) return incompleteAddress("a bucket");
  const { namespace, access_key } = session();
  const bucket = given.startsWith(`${namespace}:`) ? given.slice(namespace.length + 1) : given;
  const load = async () => {
    const prefix = query.get("prefix") ?? (await firstOwnFolder(bucket));
    const allowed = await Promise.all(TASKS.map(({ action }) => may({ action, bucket, prefix })));
    return { prefix, tasks: allowed.includes(true) ? TASKS.filter((_, at) => allowed[at]) : TASKS };
  };
  const keyText = "Paste this line into bash first. It asks for the secret, which stays out of the history.";
  const colon = "This bucket is in another namespace. Most clients refuse the colon in its name.";
  return [
    bucketHead(given, "connect"),
    bucket.includes(":") && notice("warning", colon),
    addressCard(bucket),
    card({ title: "Your key", text: keyText }, lines("key", keyLine(access_key))),
    view({ load, render: ({ prefix, tasks }) => clientsCard({ bucket, prefix }, tasks) }),
  ];
}

/**
 * Returns "" unless the visitor may use only some folders of the bucket.
 * @param {string} bucket
 */
async function firstOwnFolder(bucket) {
  if (await may({ action: "s3:ListBucket", bucket, prefix: "" })) return "";
  const visible = await visibleBuckets().catch(() => []);
  return folderOf(visible.find(({ name }) => name === bucket)?.prefixes[0] ?? "");
}

/** @param {string} bucket */
function addressCard(bucket) {
  const { region, public_url } = session();
  const copyable = (/** @type {string} */ what, /** @type {string} */ value) =>
    h("div", { class: "spread" }, h("code", {}, value), copyButton(what, value));
  return card(
    { title: "Address", text: !public_url && ENDPOINT_IS_A_GUESS },
    facts([
      ["Endpoint", copyable("endpoint", s3Endpoint())],
      ["Region", copyable("region", region)],
      ["Bucket", copyable("bucket", bucket)],
    ]),
  );
}

/**
 * @param {{bucket: string, prefix: string}} folder
 * @param {typeof TASKS} tasks
 */
function clientsCard({ bucket, prefix }, tasks) {
  const clients = h("div", { class: "stack" });
  const fileField = input("File", { name: "file", placeholder: EXAMPLE_FILE });
  const show = () => {
    const typed = /** @type {import("../../ui/form.js").Values} */ (Object.fromEntries(new FormData(fields)));
    const task = /** @type {Task} */ (typed.task);
    const place = { bucket, prefix: typedFolder(typed.prefix), file: edited(typed.file) || EXAMPLE_FILE };
    const wish = { task, endpoint: s3Endpoint(), region: session().region, ...place };
    fileField.hidden = task === "list";
    fill(
      clients,
      Object.entries(CLIENTS).map(([name, linesOf]) => lines(name, linesOf(wish).join("\n"), h("h3", {}, name))),
    );
  };
  const fields = h(
    "form",
    { class: "fields", oninput: show, onsubmit: (event) => event.preventDefault() },
    select(
      "Task",
      { name: "task" },
      tasks.map(({ task, title }) => [task, title]),
    ),
    input("Folder", { name: "prefix", value: editable(prefix), placeholder: "The top of the bucket" }),
    fileField,
  );
  show();
  const text =
    "Each client takes the key from the line above. The server's setting path-style must be on, as it is by default.";
  return card({ title: "Clients", text }, fields, clients);
}

/**
 * @param {string} name
 * @param {string} text
 * @param {HTMLElement} [heading]
 */
function lines(name, text, heading) {
  const label = `${name} ${text.includes("\n") ? "lines" : "line"}`;
  return h(
    "div",
    { class: "connect-lines" },
    heading,
    source(label, text),
    copyButton(label, text),
    name in REMARKS && h("p", { class: "hint" }, REMARKS[name]),
  );
}
