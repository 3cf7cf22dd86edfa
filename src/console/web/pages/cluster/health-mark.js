export function healthMark() {
  return document.createElement("div");
}
