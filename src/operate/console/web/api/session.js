// The sign-in of this tab. When it ends, requests wait for the next one, so pages and uploads stay as they are.

import { asJson, isError, send } from "./http.js";

/**
 * @typedef {object} Session
 * @property {string} arn
 * @property {string} account_name
 * @property {string} account_id
 * @property {string | null} access_key
 * @property {string | null} key_expires of the key that has signed in, also with a role
 * @property {string} namespace
 * @property {"admin" | "viewer" | null} mark
 * @property {string} expires
 * @property {string} region
 * @property {string | null} public_url
 * @property {number} s3_port
 * @property {boolean} s3_has_tls
 * @property {string} version the server's, such as "0.3.0"
 */
/** @typedef {{proof: string, session: Session}} SignIn */

/** Holds no secret: the proof is useless without the HttpOnly cookie. */
const STORED = `cairn-sign-in ${new URL(".", location.href).pathname}`;

/** Sends `ended` when the visitor must sign in, and `begun` afterwards. */
export const signIns = new EventTarget();

/** @type {SignIn | null} */
let current = JSON.parse(localStorage.getItem(STORED) ?? "null");
/** @type {Promise<unknown> | null} */
let waiting = null;
let hasLeft = false;

/** Returns the visitor. Pages exist only after a sign-in. */
export function session() {
  if (!current) throw new Error("Nobody is signed in.");
  return current.session;
}

/**
 * Sends a request as the visitor.
 * @param {string} method
 * @param {string} url
 * @param {import("./http.js").Options} [options]
 */
export async function sendSignedIn(method, url, options = {}) {
  for (;;) {
    await (current ? waiting : untilSignedIn());
    const proof = current?.proof;
    try {
      return await send(method, url, { ...options, headers: { ...options.headers, "x-cairn-console": proof } });
    } catch (error) {
      if (!isError(error, 401)) throw error;
      if (proof === current?.proof) await untilSignedIn();
    }
  }
}

/** Asks the gateway whether the sign-in still holds, and waits for a new one if not. */
export async function confirmSession() {
  const answer = await sendSignedIn("GET", "api/session", { silenceSeconds: 15 });
  if (current) current.session = JSON.parse(answer.responseText);
}

/** @param {Record<string, string | null>} credentials */
export async function signIn(credentials) {
  const answer = await send("POST", "api/sign-in", asJson(credentials));
  localStorage.setItem(STORED, answer.responseText);
  adopt(JSON.parse(answer.responseText));
}

export async function signOut() {
  leave();
  localStorage.removeItem(STORED);
  // Without the proof the cookie opens no page, so a gateway that is away does not prevent this.
  await send("DELETE", "api/session", { silenceSeconds: 3 }).catch(() => {});
  history.replaceState(null, "", location.pathname);
  adopt(null);
}

/** Makes this tab useless until it reloads, because a reload can be slow, or be stopped. */
function leave() {
  hasLeft = true;
  if (current) current.proof = "";
  waiting = new Promise(() => {});
  document.querySelector("main")?.replaceChildren();
  document.body.style.display = "none";
}

function untilSignedIn() {
  if (!waiting) {
    waiting = new Promise((resolve) => signIns.addEventListener("begun", resolve, { once: true }));
    signIns.dispatchEvent(new Event("ended"));
  }
  return waiting;
}

/** @param {SignIn | null} next */
function adopt(next) {
  // One person's open forms and uploads must not go on under another's name.
  if (hasLeft || !next || (current && current.session.arn !== next.session.arn)) {
    leave();
    location.reload();
    return;
  }
  current = next;
  waiting = null;
  signIns.dispatchEvent(new Event("begun"));
}

// This listener is the first, so no upload or batch can offer to stay.
addEventListener("beforeunload", (event) => void (hasLeft && event.stopImmediatePropagation()));
// All tabs share the cookie, so they share a sign-in.
addEventListener("storage", (event) => event.key === STORED && adopt(JSON.parse(event.newValue ?? "null")));
