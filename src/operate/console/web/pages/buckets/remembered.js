// The buckets and folders that the visitor has opened by name. Only this browser remembers them.

import { session } from "../../api/session.js";

/** @typedef {{bucket: string, prefix: string}} Place */

const PLACES_MAX = 20;

/** @returns {Place[]} */
export function rememberedPlaces() {
  return JSON.parse(localStorage.getItem(storageKey()) ?? "[]");
}

/** @param {Place} place */
export function remember(place) {
  const others = rememberedPlaces().filter((one) => one.bucket !== place.bucket || one.prefix !== place.prefix);
  localStorage.setItem(storageKey(), JSON.stringify([place, ...others].slice(0, PLACES_MAX)));
}

/** @param {string} bucket */
export function forget(bucket) {
  localStorage.setItem(storageKey(), JSON.stringify(rememberedPlaces().filter((one) => one.bucket !== bucket)));
}

function storageKey() {
  return `cairn-places ${session().arn}`;
}
