// Steps from one object to the next of its list, by buttons and by the arrow keys.

import { h } from "../../lib/dom.js";
import { href } from "../../lib/route.js";
import { button } from "../../ui/button.js";

/** @typedef {"previous" | "next"} Side */

/** @type {Record<string, Side | undefined>} */
const SIDES = { ArrowLeft: "previous", ArrowRight: "next" };
/** These use the arrow keys themselves. */
const OWN_ARROWS = "input, textarea, select, audio, video, iframe, .object-grid";

/** @type {{element: HTMLElement, step: (side: Side) => unknown} | undefined} */
let shown;
/** @type {Side | undefined} the button that had the focus on the page before */
let focused;

/** @param {import("./stored.js").Place} place */
export function walkButtons({ bucket, key }) {
  // A visitor who may not list has no neighbours.
  const neighbours = import("./neighbours.js")
    .then(({ neighboursOf }) => neighboursOf(bucket, key))
    .catch(() => ({ previous: null, next: null }));
  const step = async (/** @type {Side} */ side) => {
    const other = (await neighbours)[side];
    if (other === null || !element.isConnected) return;
    focused = document.activeElement === buttons[side] ? side : undefined;
    // The history gets no entry, so Back leads to the list.
    location.replace(href("object", { bucket, key: other }));
  };
  const buttons = {
    previous: button("", () => step("previous"), { icon: "left", label: "Previous object" }),
    next: button("", () => step("next"), { icon: "right", label: "Next object" }),
  };
  const element = h("div", { class: "row" }, buttons.previous, buttons.next);
  const wanted = focused;
  focused = undefined;
  neighbours.then(({ previous, next }) => {
    buttons.previous.disabled = previous === null;
    buttons.next.disabled = next === null;
    if (wanted && document.activeElement?.localName === "main") buttons[wanted].focus();
  });
  shown = { element, step };
  return element;
}

addEventListener("keydown", (event) => {
  const side = SIDES[event.key];
  if (!side || !shown?.element.isConnected || event.defaultPrevented) return;
  if (event.altKey || event.ctrlKey || event.metaKey || event.shiftKey) return;
  if (document.querySelector("dialog[open]") || document.activeElement?.closest(OWN_ARROWS)) return;
  shown.step(side);
});
