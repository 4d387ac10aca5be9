// Who is signed in. The node enforces the rights; the console only hides what would be refused.
/** @import { Bytes, Caller } from "./types.js" */
import { request, setToken } from "./api.js";
import { fromJson } from "./bytes.js";
import { fieldValue, find, h, render } from "./dom.js";
import { Dialog, notice } from "./widgets.js";

/** @type {Caller} */
let caller = { enabled: false };

/** Reads the user's rights. What another user has left in a dialog is discarded.
 * @param {AbortSignal} signal */
export async function identify(signal) {
  const former = userName();
  caller = /** @type {Caller} */ (await request("v1/auth/whoami", { signal }));
  if (former !== undefined && former !== userName()) for (const one of Dialog.all) one.close();
}

/** Returns undefined while access control is off. */
export const userName = () => caller.users?.[0]?.name;

const grants = () => (caller.roles ?? []).flatMap(role => role.grants).map(grant =>
  ({ prefix: fromJson(grant.prefix, grant.prefix_base64), rights: grant.rights }));

/** @param {string} right @param {Bytes} prefix */
export function may(right, prefix) {
  if (!caller.enabled || caller.users?.[0]?.roles.includes("admin")) return true;
  return grants().some(grant => grant.rights.includes(right) && prefix.startsWith(grant.prefix));
}

/** Returns the prefixes within a folder that the user's roles name, in order.
 * @param {Bytes} folder */
export const grantedIn = folder =>
  [...new Set(grants().map(({ prefix }) => prefix))].filter(one => one.startsWith(folder)).sort();

/** Each write is guarded by a condition, and that takes the right to read. @param {Bytes} prefix */
export const mayEdit = prefix => may("read", prefix) && may("write", prefix);

/** @param {HTMLElement} root @param {string} refusal @param {() => void} done */
export function showSignIn(root, refusal, done) {
  /** @param {Event} event */
  const submit = event => {
    event.preventDefault();
    setToken(fieldValue(root, "token").trim());
    done();
  };
  root.replaceChildren();
  render(root, h("form.card.sign-in", { submit },
    h("img", { src: "icon.svg", alt: "", width: 56, height: 56 }),
    h("h1", {}, "Sign in to Cairn"),
    h("p.muted", {}, "You can see and change what your token's user can."),
    refusal && notice("bad", refusal),
    Dialog.all.size > 0 && notice("info", "Your unsaved edit comes back for the same user."),
    !isSecureContext && notice("warn", "This connection has no TLS, so others can read the token."),
    h("label", {}, "Token", h("input.mono", {
      name: "token", type: "password", required: true, autocomplete: "off",
      pattern: "\\s*[!-~]+\\s*", placeholder: "cairn_…",
    })),
    h("button.primary", {}, "Sign in"),
    h("p.muted.small", {}, "An administrator makes one with ",
      h("code", {}, "kvctl auth token create USER"), ". It stays in this tab."),
  ));
  find(root, "input").focus();
}
