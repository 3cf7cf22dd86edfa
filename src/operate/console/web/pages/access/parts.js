// The heads, links, lists and fields that the pages of Access share.

import { ifAllowed, may } from "../../api/rights.js";
import { session } from "../../api/session.js";
import { fill, h } from "../../lib/dom.js";
import { count, time } from "../../lib/format.js";
import { href } from "../../lib/route.js";
import { button } from "../../ui/button.js";
import { input } from "../../ui/form.js";
import { badge, pageHead } from "../../ui/layout.js";
import { toast } from "../../ui/notice.js";
import { table } from "../../ui/table.js";
import { isPlainVisitor } from "./identities.js";

/** @import {Child} from "../../lib/dom.js" */
/** @import {Identities, Kind} from "./identities.js" */

export const TITLES = { user: "Users", group: "Groups", role: "Roles", policy: "Policies" };
/** @type {import("../../ui/table.js").Column<{created: string}>} */
export const CREATED = { title: "Created", kind: "number", cell: (row) => time(row.created) };
export const MY_KEYS = "My keys";
/** A shorter list needs no filter. */
const FILTERED_ROWS_MIN = 10;

/**
 * @param {Identities} identities
 * @param {string} open the label of the open tab
 * @param {Child} [actions] a viewer does not get them
 */
export function listHead({ account, mayChange }, open, actions) {
  const lists = Object.values(TITLES);
  const labels = isPlainVisitor() ? [MY_KEYS, ...lists] : [...lists, "Keys", ...(session().mark ? ["Accounts"] : [])];
  const tabs = labels.map((label) => ({ ...listPlace(label, { account }), current: label === open }));
  const name = h("strong", {}, account || session().account_name);
  const text = open === "Accounts" ? "All accounts of the cluster" : ["Account ", name];
  const head = pageHead({
    title: "Access",
    text,
    tabs,
    marks: !mayChange && badge("Read only"),
    actions: mayChange && actions,
  });
  for (const tab of isPlainVisitor() ? head.querySelectorAll("a") : []) {
    const label = tab.textContent;
    if (label !== open && lists.includes(label)) ifAllowed({ action: `iam:List${label}` }, tab);
  }
  document.title = `${open} · ${document.title}`;
  head.classList.add("access-head");
  return head;
}

/**
 * @param {Identities} identities
 * @param {{kind: Kind | "policy", name: string}} shown
 */
export function detailHead({ account }, { kind, name }) {
  const home = { label: `Account ${account || session().account_name}`, href: href("access", { account }) };
  return pageHead({ title: name, trail: [home, listPlace(TITLES[kind], { account })] });
}

/** @type {(label: string, query: {account: string}) => import("../../ui/layout.js").Place} */
function listPlace(label, query) {
  return { label, href: href(`access-${label === MY_KEYS ? "keys" : label.toLowerCase()}`, query) };
}

/** @type {(identities: Identities, kind: Kind | "policy", name: string) => HTMLElement} */
export function linkTo({ account }, kind, name) {
  return h("a", { class: "access-link", href: href(`access-${kind}`, { account, name }) }, name);
}

/**
 * Makes a table with a filter by name.
 * @template {{name: string}} Row
 * @param {string} label
 * @param {Row[]} rows
 * @param {import("../../ui/table.js").Column<Row>[]} columns
 */
export function filteredTable(label, rows, columns) {
  const shown = h("div", {}, table(label, rows, columns));
  const found = h("span", { role: "status", class: "muted" });
  const filter = h("input", { type: "search", "aria-label": "Filter by name", placeholder: "Filter by name" });
  filter.oninput = () => {
    const kept = rows.filter((row) => row.name.toLowerCase().includes(filter.value.trim().toLowerCase()));
    fill(found, count(kept.length, "match", "matches"));
    fill(shown, kept.length > 0 && table(label, kept, columns));
  };
  return [rows.length >= FILTERED_ROWS_MIN && h("div", { class: "row" }, filter, found), shown];
}

/**
 * Makes a button for one row of a list.
 * @type {(verb: string, row: {name: string}, action: () => unknown) => HTMLElement}
 */
export function rowButton(verb, { name }, action) {
  return button(verb, action, { kind: verb === "Delete" ? "quiet danger" : "quiet", label: `${verb} ${name}` });
}

/**
 * Returns a control that changes something, unless the visitor is certain to be denied.
 * @param {Identities} identities
 * @param {string} action of IAM, such as "DeleteUser"
 * @param {HTMLElement} control
 */
export function offered({ mayChange }, action, control) {
  return mayChange && ifIamAllows(action, control);
}

/**
 * Returns a card, which stays out of sight if each of IAM's `actions` is certain to be denied.
 * @type {(actions: string[], card: HTMLElement) => HTMLElement}
 */
export function hideIfUseless(actions, card) {
  if (!isPlainVisitor()) return card;
  card.classList.add("not-allowed");
  Promise.all(actions.map((action) => may({ action: `iam:${action}` }))).then((answers) =>
    card.classList.toggle("not-allowed", !answers.includes(true)),
  );
  return card;
}

/** @type {(action: string, element: HTMLElement) => HTMLElement} */
export function ifIamAllows(action, element) {
  return isPlainVisitor() ? ifAllowed({ action: `iam:${action}` }, element) : element;
}

/** @type {(noun: string, action: () => unknown) => HTMLElement} */
export function createButton(noun, action) {
  return button(`Create ${noun}`, action, { kind: "primary", icon: "plus" });
}

/**
 * Confirms a change and shows its result. A cancelled dialog resolves to false.
 * @type {(shown: {reload: () => unknown}, text: string, change: Promise<unknown>) => Promise<void>}
 */
export async function report(shown, text, change) {
  if ((await change) === false) return;
  toast(text);
  await shown.reload();
}

/** @param {string} state of a key or an account */
export function stateBadge(state) {
  return state === "active" ? badge("Active", "good") : badge("Disabled", "warning");
}

export function nameField() {
  return input("Name", { name: "name", required: true, hint: "Letters, digits and + = , . @ _ -" });
}

/**
 * Lets a field suggest values. A visitor who may not list them can still type one.
 * @param {HTMLElement} field
 * @param {() => Promise<string[]>} load runs when the field gets the focus
 */
export function suggesting(field, load) {
  const control = controlOf(field);
  const list = field.appendChild(h("datalist", { id: `${control.id}-choices` }));
  control.setAttribute("list", list.id);
  control.onfocus = async () => {
    const options = (await load().catch(() => [])).map((value) => h("option", { value }));
    fill(list, options);
  };
  return field;
}

/** @param {HTMLElement} field */
export function controlOf(field) {
  return /** @type {HTMLInputElement} */ (field.querySelector("input, select, textarea"));
}

/** @param {Child[]} text */
export function muted(...text) {
  return h("p", { class: "muted" }, text);
}
