export function bucketsPage() {
  return document.createElement("div");
}
