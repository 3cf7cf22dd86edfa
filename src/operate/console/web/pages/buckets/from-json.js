// Turns the JSON of the aws command line into the XML of the S3 API. The server then checks that XML as usual.

import { element } from "../../lib/xml.js";

const NOT_A_FIELD = /[^A-Za-z0-9]|^\d|^$/;
/** The fields whose element has another name. @type {Map<string, string>} */
const RENAMED = new Map([
  ["QueueArn", "Queue"],
  ["TopicArn", "Topic"],
  ["LambdaFunctionArn", "CloudFunction"],
  ["LambdaFunctionConfigurations", "CloudFunctionConfigurations"],
  ["MFADelete", "MfaDelete"],
  ["Grants", "AccessControlList"],
]);
/** The lists that have an element of their own, with the name of their items. @type {Map<string, string>} */
const ITEMS = new Map([
  ["TagSet", "Tag"],
  ["RoutingRules", "RoutingRule"],
  ["AccessControlList", "Grant"],
  ["TargetGrants", "Grant"],
]);

/**
 * @param {string} text the input of a `put-bucket-…` command, or the output of its `get-bucket-…`
 * @param {string} rootName
 * @param {import("./document.js").Stored["headers"]} headers
 */
export function fromJson(text, rootName, headers) {
  const parsed = parse(text);
  const { TransitionDefaultMinimumObjectSize: minimum, ...fields } = parsed[rootName] ?? parsed;
  if (minimum && minimum !== (Object.values(headers)[0] ?? "all_storage_classes_128K")) {
    throw new Error("The console cannot change TransitionDefaultMinimumObjectSize. Remove that field.");
  }
  return element(rootName, childrenOf(rootName, fields));
}

/** @param {string} text */
function parse(text) {
  try {
    return JSON.parse(text);
  } catch (error) {
    throw new Error(`The text is not valid JSON: ${error instanceof Error && error.message}`);
  }
}

/** @type {(parent: string, fields: object) => Element[]} */
function childrenOf(parent, fields) {
  return Object.entries(fields).flatMap(([field, value]) => {
    if (NOT_A_FIELD.test(field)) throw new Error(`The JSON has the unknown field “${field}”.`);
    // The other fields of a grantee show its type.
    if (parent === "Grantee" && field === "Type") return [];
    const name = parent === "Filter" && field === "Key" ? "S3Key" : (RENAMED.get(field) ?? field);
    if (!Array.isArray(value)) return elementOf(name, value);
    const item = ITEMS.get(name);
    if (!item && value.length === 0 && !name.endsWith("s")) throw invalid(name);
    const items = value.map((one) => elementOf(item ?? name.replace(/s$/, ""), one));
    return item ? element(name, items) : items;
  });
}

/** @type {(name: string, value: unknown) => Element} */
function elementOf(name, value) {
  // `"Prefix": null` often comes from an unset variable. As an empty element, it would select the whole bucket.
  if (value === null || Array.isArray(value) || (name === "Prefix" && typeof value === "object")) throw invalid(name);
  if (typeof value === "object") return element(name, childrenOf(name, value));
  return element(name, name === "Date" ? String(value).replace(/^[\d-]{10}$/, "$&T00:00:00Z") : String(value));
}

/** @param {string} name */
function invalid(name) {
  return new Error(`The field “${name}” of the JSON has an invalid value.`);
}
