export function usagePage() {
  return document.createElement("div");
}
