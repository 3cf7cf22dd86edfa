export function uploadPanel() {
  return document.createElement("div");
}
