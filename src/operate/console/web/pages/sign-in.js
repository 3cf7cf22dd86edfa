// The sign-in. It covers the open page and leaves it alive, so that forms and uploads go on afterwards.

import { asJson, send } from "../api/http.js";
import { signIn, signIns } from "../api/session.js";
import { fill, h } from "../lib/dom.js";
import { button } from "../ui/button.js";
import { form, input, select } from "../ui/form.js";
import { notice, problem } from "../ui/notice.js";
import { view } from "../ui/view.js";

/** @typedef {{url: string, label: string}} Provider */
/** @typedef {{ldap: boolean, providers: Provider[]}} Methods */

export function showSignIn() {
  const methods = view({
    load: async () => JSON.parse((await send("GET", "api/sign-in")).responseText),
    render: choices,
    denied: (error) => problem(error, ""),
  });
  const panel = h(
    "div",
    { class: "card" },
    h("img", { src: "web/logo.svg", alt: "", width: 44, height: 44 }),
    h("h1", {}, "Sign in to Cairn"),
    document.querySelector("main") && notice("info", "Your sign-in has ended. Your page and your uploads are waiting."),
    methods,
  );
  const dialog = h("dialog", { class: "sign-in", "aria-label": "Sign in", closedby: "none" }, panel);
  // Browsers without `closedby` close a dialog at Escape.
  dialog.onclose = () => dialog.isConnected && dialog.showModal();
  const leave = () => {
    dialog.close();
    dialog.remove();
  };
  signIns.addEventListener("begun", leave, { once: true });
  document.body.append(dialog);
  dialog.showModal();
}

/** @param {Methods} methods */
function choices({ ldap, providers }) {
  const [outcome, fields] = [h("div"), h("div", {}, passwordForm(ldap ? "ldap" : "key"))];
  const onchange = (/** @type {{target: HTMLSelectElement}} */ event) => fill(fields, passwordForm(event.target.value));
  queueMicrotask(() => fields.querySelector("input")?.focus());
  return [
    providers.map((provider) => button(`Sign in with ${provider.label}`, () => visit(provider, outcome))),
    outcome,
    providers.length > 0 && h("p", { class: "divider" }, "or"),
    ldap &&
      select("Sign in with", { name: "method", onchange }, [
        ["ldap", "Directory (LDAP)"],
        ["key", "Key pair"],
      ]),
    fields,
  ];
}

/** @param {string} method */
function passwordForm(method) {
  const isKey = method === "key";
  const hint = isKey ? "A new server prints the name of the file with its first key pair." : undefined;
  return form(
    {
      submit: "Sign in",
      advice: "",
      action: ({ name, secret, role }) => signIn({ method, name: name.trim(), secret, role: role.trim() || null }),
    },
    input(isKey ? "Access key" : "User name", { name: "name", required: true, autocomplete: "username" }),
    input(isKey ? "Secret key" : "Password", {
      name: "secret",
      type: "password",
      required: true,
      autocomplete: "current-password",
      hint,
    }),
    h(
      "details",
      {},
      h("summary", {}, "Assume a role"),
      input("Role", { name: "role", hint: "The name or ARN of a role that trusts you." }),
    ),
  );
}

/**
 * Sends the visitor to a provider, in a second window. oidc-callback.js reports back from there.
 * @param {Provider} provider
 * @param {HTMLElement} outcome
 */
async function visit(provider, outcome) {
  const fail = (/** @type {unknown} */ error) => fill(outcome, problem(error, "Try again, or ask an administrator."));
  // Browsers allow a window only right after a click.
  const popup = open("", "_blank", "popup,width=520,height=700");
  try {
    if (!popup) throw new Error("The browser has blocked the provider's window. Allow pop-ups for this site.");
    const start = { provider: provider.url, redirect_uri: new URL("oidc-callback", location.href).href };
    const { url, flow, state } = JSON.parse((await send("POST", "api/sign-in/oidc", asJson(start))).responseText);
    const channel = new BroadcastChannel(`cairn-oidc ${state}`);
    channel.onmessage = ({ data }) => {
      channel.postMessage("received");
      channel.close();
      const answer = Object.fromEntries(new URLSearchParams(data));
      if (answer.error) fail(`The provider has refused: ${answer.error_description ?? answer.error}`);
      else signIn({ ...answer, method: "oidc", flow }).catch(fail);
    };
    popup.opener = null;
    popup.location.replace(url);
    fill(outcome, notice("info", `Go on in the window of ${provider.label}.`));
  } catch (error) {
    popup?.close();
    fail(error);
  }
}
