// Reads and builds XML. Only `responseXML` parses it, because `DOMParser` does not run under Trusted Types.

const S3 = "http://s3.amazonaws.com/doc/2006-03-01/";
const OWNER = document.implementation.createDocument(S3, null);

/**
 * Returns the elements at a path of names, such as "Rule/Filter".
 * @param {Element | null | undefined} parent
 * @param {string} path
 */
export function all(parent, path) {
  let found = parent ? [parent] : [];
  for (const name of path.split("/")) {
    found = found.flatMap((element) => [...element.children].filter((child) => child.localName === name));
  }
  return found;
}

/**
 * Returns the text of the first element at a path, or "".
 * @param {Element | null | undefined} parent
 * @param {string} path
 */
export function text(parent, path) {
  return all(parent, path)[0]?.textContent ?? "";
}

/**
 * Makes an element of an S3 document. `false` leaves a child out.
 * @param {string} name
 * @param {(Element | Element[] | string | false)[]} children
 */
export function element(name, ...children) {
  const made = OWNER.createElementNS(S3, name);
  made.append(...children.flat().filter((child) => child !== false));
  return made;
}

/** @param {Element} root */
export function serialise(root) {
  // A parser would read a bare carriage return as a line feed.
  return new XMLSerializer().serializeToString(root).replaceAll("\r", "&#13;");
}
