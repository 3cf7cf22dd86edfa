// Hands the provider's answer to the tab that began the sign-in, and closes this window when that tab has it.

const channel = new BroadcastChannel(`cairn-oidc ${new URLSearchParams(location.search).get("state")}`);
channel.onmessage = () => close();
channel.postMessage(location.search);
history.replaceState(null, "", location.pathname);
