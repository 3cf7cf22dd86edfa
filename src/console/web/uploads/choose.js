/** @param {{bucket: string, prefix: string}} _folder */
export function uploadButtons(_folder) {
  return document.createElement("div");
}
/** @param {{bucket: string, prefix: string}} _folder @param {import("../lib/dom.js").Child[]} _content */
export function dropArea(_folder, ..._content) {
  return document.createElement("div");
}
