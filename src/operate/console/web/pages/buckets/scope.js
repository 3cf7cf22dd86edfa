// The parts that the rules of lifecycle and replication share: a name, a switch, and the selected objects.

import { fill, h } from "../../lib/dom.js";
import { size } from "../../lib/format.js";
import { all, element, text } from "../../lib/xml.js";
import { button } from "../../ui/button.js";
import { editable, input } from "../../ui/form.js";
import { badge } from "../../ui/layout.js";
import { has, keepEmpty, put, switchField, textField, texts } from "./fields.js";

/** @type {Record<string, (condition: Element) => string | null>} */
const CONDITIONS = {
  Prefix: ({ textContent }) => textContent && `whose names begin with “${textContent}”`,
  Tag: (tag) => `tagged ${text(tag, "Key")}=${text(tag, "Value")}`,
  ObjectSizeGreaterThan: (bound) => `larger than ${size(Number(bound.textContent))}`,
  ObjectSizeLessThan: (bound) => `smaller than ${size(Number(bound.textContent))}`,
  Filter: (filter) => conditionsOf(filter).join(", "),
  And: (and) => conditionsOf(and).join(", "),
  Not: (not) => `except those ${conditionsOf(not).join(" or ")}`,
};

export const nameField = textField("Name", "ID", { half: true, hint: "Optional." });
export const statusField = switchField("The rule is on", "Status");
export const prefixField = textField("Prefix", "", {
  half: true,
  control: prefixControl,
  parse: keepEmpty,
  read: (rule) => texts(rule, prefixPath(rule)),
  write(rule, values) {
    // S3 wants `And` around two conditions.
    const others = ["Tag", "Not", "ObjectSizeGreaterThan", "ObjectSizeLessThan"].flatMap((name) =>
      all(rule, `Filter/${name}`),
    );
    if (others.length > 0 && !has(rule, "Filter/Prefix") && !has(rule, "Filter/And")) {
      all(rule, "Filter")[0].append(element("And", others));
    }
    put(rule, prefixPath(rule), values);
  },
});

/**
 * Makes the field, which offers a final slash. In a rule, "log" also selects "logo.png".
 * @type {import("./fields.js").Field["control"]}
 */
function prefixControl(name, [value = ""]) {
  const made = input("Prefix", { name, value: editable(value), hint: "Empty means the whole bucket." });
  const typed = /** @type {HTMLInputElement} */ (made.querySelector("input"));
  const hint = /** @type {HTMLElement} */ (made.querySelector(".hint"));
  const addSlash = () => {
    typed.value += "/";
    explain();
    typed.focus();
  };
  const offer = h("div", {}, button("Add the slash", addSlash));
  const explain = () => {
    offer.hidden = typed.value === "" || typed.value.endsWith("/");
    if (!offer.hidden) fill(hint, "Selects every name that begins like this, also outside the folder of this name.");
    else fill(hint, typed.value ? "Selects this folder, with its subfolders." : "Empty means the whole bucket.");
  };
  typed.addEventListener("input", explain);
  explain();
  made.append(offer);
  return made;
}

/**
 * @param {Element} rule
 * @param {(string | false)[]} effects
 * @param {string} [subject] if the rule does not cover all objects
 */
export function describeRule(rule, effects, subject) {
  const conditions = conditionsOf(rule).join(", ");
  const objects = conditions ? `${subject ?? "Objects"} ${conditions}` : (subject ?? "All objects");
  return {
    name: text(rule, "ID"),
    mark: text(rule, "Status") !== "Enabled" && badge("Off"),
    words: `${objects}: ${effects.filter(Boolean).join("; ") || "no effect"}.`,
  };
}

/** @param {Element} parent */
function conditionsOf(parent) {
  return [...parent.children].map((child) => CONDITIONS[child.localName]?.(child)).filter(Boolean);
}

/** @param {Element} rule */
function prefixPath(rule) {
  if (!has(rule, "Filter")) return "Prefix";
  return has(rule, "Filter/And") && !has(rule, "Filter/Prefix") ? "Filter/And/Prefix" : "Filter/Prefix";
}
