export function clusterPage() {
  return document.createElement("div");
}
