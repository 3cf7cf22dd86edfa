export function objectPage() {
  return document.createElement("div");
}
