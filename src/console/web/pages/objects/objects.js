export function objectsPage() {
  return document.createElement("div");
}
