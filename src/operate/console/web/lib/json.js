// Lays out JSON for people.

import { visible } from "./dom.js";

/**
 * Indents valid JSON of one line, and escapes invisible characters. The meaning stays the same.
 * @param {string} text
 */
export function readable(text) {
  const escaped = (/** @type {string} */ sign) =>
    visible(sign) === sign ? sign : `\\u${sign.charCodeAt(0).toString(16).padStart(4, "0")}`;
  return (text.trim().includes("\n") ? text : indented(text)).replace(/[\u007f-\uffff]/g, escaped);
}

/**
 * Works on the text, because `JSON.parse` would round long numbers.
 * @param {string} text
 */
export function indented(text) {
  let depth = 0;
  const newLine = () => `\n${"  ".repeat(Math.max(depth, 0))}`;
  return text.replace(/"(?:[^"\\]|\\.)*"|[{}[\],:]|\s+/g, (token) => {
    depth += Number("{[".includes(token)) - Number("}]".includes(token));
    if ("{[,".includes(token)) return token + newLine();
    if ("}]".includes(token)) return newLine() + token;
    return token === ":" ? ": " : token.trim();
  });
}
