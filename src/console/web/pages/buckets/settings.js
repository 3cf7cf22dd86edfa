export function settingsPage() {
  return document.createElement("div");
}
