// Makes elements. A string always becomes a text node, with its invisible characters made visible.

/** @typedef {Node | string | number | false | null | undefined} Leaf */
/** @typedef {Leaf | Children} Child */
/** @typedef {Child[]} Children */
/** @typedef {Record<string, string | number | boolean | null | undefined | ((event: any) => unknown)>} Attributes */

const INVISIBLE = /[\p{Cc}\p{Bidi_Control}\u00ad\u200b\u2028\u2029\u2060\ufeff]/gu;

/**
 * Replaces control and direction characters with their numbers, so that no name can pose as another.
 * @param {string} text
 * @param {string} [kept] the characters that stay
 */
export function visible(text, kept = "") {
  return text.replace(INVISIBLE, (sign) =>
    kept.includes(sign) ? sign : `‹U+${sign.charCodeAt(0).toString(16).toUpperCase().padStart(4, "0")}›`,
  );
}

/**
 * Makes an HTML element. An attribute such as `onclick` takes a function. `false` leaves an attribute or a child out.
 * @template {keyof HTMLElementTagNameMap} Tag
 * @param {Tag} tag
 * @param {Attributes} [attributes]
 * @param {Children} children
 */
export function h(tag, attributes = {}, ...children) {
  return fill(withAttributes(document.createElement(tag), attributes), children);
}

/**
 * Makes an SVG element.
 * @param {keyof SVGElementTagNameMap} tag
 * @param {Attributes} [attributes]
 * @param {Children} children
 */
export function svg(tag, attributes = {}, ...children) {
  return fill(withAttributes(document.createElementNS("http://www.w3.org/2000/svg", tag), attributes), children);
}

/**
 * Replaces the children of an element. Only `<pre>` keeps line breaks and tabs.
 * @template {Element} Parent
 * @param {Parent} parent
 * @param {Children} children
 */
export function fill(parent, ...children) {
  parent.replaceChildren(...nodesOf(children, parent.localName === "pre" ? "\n\r\t" : ""));
  return parent;
}

/** @param {string} id the id of an element in index.html */
export function byId(id) {
  return /** @type {HTMLElement} */ (document.getElementById(id));
}

/**
 * Notes the focused element. The returned function finds its successor if it has left the document since.
 * @returns {() => void}
 */
export function keepFocus() {
  const before = document.activeElement;
  if (!before) return () => {};
  const area = before.closest("cairn-view");
  const around = () => (area?.isConnected ? area : document.querySelector("main"));
  const label = (/** @type {Element} */ element) => element.getAttribute("aria-label") ?? element.textContent;
  const twins = () =>
    [...(around()?.querySelectorAll(before.localName) ?? [])].filter((one) => label(one) === label(before));
  const index = twins().indexOf(before);
  return () => {
    if (before.isConnected || document.activeElement !== document.body) return;
    /** @type {HTMLElement | null} */ (twins()[index] ?? around())?.focus({ preventScroll: true });
  };
}

/**
 * @param {Child} child
 * @param {string} kept
 * @returns {(Node | string)[]}
 */
function nodesOf(child, kept) {
  if (Array.isArray(child)) return child.flatMap((one) => nodesOf(one, kept));
  if (child === false || child === null || child === undefined || child === "") return [];
  return [child instanceof Node ? child : visible(String(child), kept)];
}

/**
 * @template {Element} Made
 * @param {Made} element
 * @param {Attributes} attributes
 */
function withAttributes(element, attributes) {
  for (const [name, value] of Object.entries(attributes)) {
    if (typeof value === "function") {
      element.addEventListener(name.slice(2), value);
    } else if (value !== false && value !== null && value !== undefined) {
      const text = value === true ? "" : String(value);
      element.setAttribute(name, ["title", "aria-label", "alt"].includes(name) ? visible(text) : text);
    }
  }
  return element;
}
