// The dialog that changes the headers and the user metadata of an object. The server keeps everything else.

import { asJson, errorOf, isError } from "../../api/http.js";
import { sendSignedIn } from "../../api/session.js";
import { h } from "../../lib/dom.js";
import { button } from "../../ui/button.js";
import { formDialog, showDialog } from "../../ui/dialog.js";
import { editable, edited, input } from "../../ui/form.js";
import { notice, toast } from "../../ui/notice.js";
import { decoded } from "./details.js";
import { CHANGED, headersBelow, readHead, readStart } from "./stored.js";

/** @typedef {import("./stored.js").Place} Place */
/** @typedef {import("./stored.js").Head} Head */

const USER = "x-amz-meta-";
const REDIRECT = "x-amz-website-redirect-location";
const HEADERS = [
  { name: "content-type", label: "Content type" },
  { name: "cache-control", label: "Cache control" },
  { name: "content-disposition", label: "Content disposition" },
  { name: "content-encoding", label: "Content encoding" },
  { name: "content-language", label: "Content language" },
  { name: "expires", label: "Expires", hint: "For caches. It deletes nothing." },
  { name: REDIRECT, label: "Redirect", hint: "For websites: /page or a URL." },
];
const COPY_BYTES_MAX = 5 * 2 ** 30;
const TOO_LARGE =
  "This change would store the object anew, which the console does only up to 5 GiB. Copy the object onto itself " +
  "in parts, with an S3 client.";

/**
 * Resolves to whether the object has changed.
 * @param {Place} place
 * @param {Head} head as the page shows it
 */
export async function editMetadata(place, head) {
  const obstacle = await obstacleTo(place, head);
  if (obstacle) {
    showDialog({ title: "The metadata cannot be edited" }, notice("warning", obstacle));
    return false;
  }
  const stored = (/** @type {string} */ name) =>
    decoded(head[name === REDIRECT ? name : `x-cairn-stored-${name}`] ?? "");
  /** @type {[string, string][]} */
  const entries = headersBelow(head, USER).map(([name, value]) => [name, decoded(value)]);
  const action = async (/** @type {import("../../ui/form.js").Values} */ values, /** @type {FormData} */ data) => {
    const changes = changedEntries(new Map(entries.map(([name, value]) => [USER + name, value])), data);
    for (const { name } of HEADERS) {
      if (edited(values[name]) !== stored(name)) changes.set(name, edited(values[name]).trim() || null);
    }
    if (changes.size > 0) await save(place, head, changes);
  };
  const fields = HEADERS.map(({ label, ...field }) => input(label, { ...field, value: editable(stored(field.name)) }));
  return formDialog(
    { title: "Edit metadata", submit: "Save", action, wide: true },
    h("div", { class: "fields object-headers" }, fields),
    entryFields(entries),
    effects(head),
  );
}

/**
 * @param {Place} place
 * @param {Head} head
 */
async function obstacleTo(place, head) {
  if ((await readHead(place))["x-cairn-revision"] !== head["x-cairn-revision"]) return CHANGED;
  // The edit of a symlink needs no bytes of its target.
  if (head["x-cairn-symlink"]) return null;
  if (isStoredAnew(head) && Number(head["content-length"]) > COPY_BYTES_MAX) return TOO_LARGE;
  return readStart(place, 1).then(
    () => null,
    (error) => (isError(error, "InvalidObjectState") ? "The object is archived. Restore it first." : null),
  );
}

/** @param {Head} head */
function isStoredAnew(head) {
  const hasKmsKey = head["x-amz-server-side-encryption"]?.startsWith("aws:kms");
  return head["x-cairn-next-write"] !== "replaces" || hasKmsKey || !!head["x-amz-restore"];
}

/** @param {Head} head */
function effects(head) {
  const next = head["x-cairn-next-write"];
  const isLocked = head["x-amz-object-lock-mode"] || head["x-amz-object-lock-legal-hold"] === "ON";
  const sentences = [
    next === "adds-version" && "The bucket has versions, so saving makes a new version, and the present one stays.",
    isLocked && "Both have the lock.",
    head["x-cairn-symlink"] && "This is a symlink: its target does not change, and supplies the headers that it lacks.",
    "Content, tags, ACL, class and encryption stay.",
    "As after any write, the object's age for lifecycle rules begins anew, and the bucket's defaults for encryption " +
      "and retention apply if the object has none.",
    /-\d+"?$/.test(head.etag ?? "") &&
      "If the bytes are stored anew, the object's parts become one. It keeps its ETag, which a client then cannot " +
        "compute from the size of a part.",
    head["x-amz-checksum-type"] === "COMPOSITE" &&
      "If the bytes are stored anew, a checksum of the whole object replaces that of its parts.",
    head["x-amz-restore"] && "The object leaves the archive until its class moves it there again.",
  ];
  const loss =
    "Versioning is suspended for this key. If an older version has the id “null”, saving deletes it for good.";
  return [
    next === "replaces-null" && notice("warning", loss),
    h("p", { class: "hint" }, sentences.filter(Boolean).join(" ")),
  ];
}

/** @param {[string, string][]} entries */
function entryFields(entries) {
  const rows = h("div", { class: "stack" });
  const addRow = ([name, value] = ["", ""]) => {
    const remove = () => {
      row.remove();
      adder.focus();
    };
    const row = h(
      "div",
      { class: "object-tag" },
      input("Name", { name: "name", value: name }),
      input("Value", { name: "value", value: editable(value) }),
      button("", remove, { icon: "trash", label: `Remove entry ${name}` }),
    );
    return rows.appendChild(row);
  };
  const adder = button("Add entry", () => addRow().querySelector("input")?.focus(), { icon: "plus" });
  for (const entry of entries) addRow(entry);
  return h("fieldset", {}, h("legend", {}, "User metadata, up to 2 KiB"), rows, h("div", {}, adder));
}

/**
 * Returns the new value of each entry that differs from `before`, or null if it was removed.
 * @param {Map<string, string>} before
 * @param {FormData} data
 */
function changedEntries(before, data) {
  const [names, values] = ["name", "value"].map((field) => data.getAll(field).map(String));
  /** @type {Map<string, string>} */
  const typed = new Map();
  for (const [at, text] of names.entries()) {
    const name = text.trim().toLowerCase();
    if (!name && !values[at]) continue;
    if (!/^[\w!#$%&'*+.^`|~-]+$/.test(name))
      throw new Error(`“${text}” is no valid name. Use the letters a to z, digits and hyphens.`);
    // People paste the whole name of the header. A stored name can begin like that too.
    const header = name.startsWith(USER) && !before.has(USER + name) ? name : USER + name;
    if (typed.has(header)) throw new Error(`Two entries have the name “${name}”.`);
    typed.set(header, edited(values[at]));
  }
  const changed = [...before.keys(), ...typed.keys()].filter((name) => typed.get(name) !== before.get(name));
  return new Map(changed.map((name) => [name, typed.get(name) ?? null]));
}

/**
 * @param {Place} place
 * @param {Head} head
 * @param {Map<string, string | null>} changes
 */
async function save({ bucket, key }, head, changes) {
  const asked = { bucket, key, revision: head["x-cairn-revision"], changes: Object.fromEntries(changes) };
  try {
    const answer = await sendSignedIn("POST", "api/edit", asJson(asked));
    // A slow copy has already sent the status 200 when it fails.
    if (answer.responseText.includes("<Error>")) throw errorOf(answer);
    if (!answer.responseText.includes("<ETag>")) throw new Error("The answer was cut short. Reload the page to check.");
  } catch (error) {
    if (isError(error, "PreconditionFailed", "NoSuchKey", 404)) throw new Error(CHANGED);
    throw error instanceof Error && error.message.includes("maximum allowable size") ? new Error(TOO_LARGE) : error;
  }
  toast("Saved the metadata");
}
