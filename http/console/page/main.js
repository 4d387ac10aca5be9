// The shell: the top bar, signing in, and the choice of a page by the address.
/** @import { View } from "./types.js" */
import { codeOf, credentials, hasToken, messageOf, setToken } from "./api.js";
import { percentDecode } from "./bytes.js";
import { ClusterView } from "./cluster_view.js";
import { find, h, render } from "./dom.js";
import { KeysView } from "./keys_view.js";
import { LocksView } from "./locks_view.js";
import { Monitor } from "./monitor.js";
import { Latest, ended, pause, repeat } from "./pace.js";
import { identify, showSignIn, userName } from "./session.js";
import { SlowView } from "./slow_view.js";
import { Dialog, icon, notice } from "./widgets.js";

const PAGES = /** @type {const} */ ([
  { path: "cluster", title: "Cluster", icon: "ring", View: ClusterView },
  { path: "keys", title: "Keys", icon: "key", View: KeysView },
  { path: "locks", title: "Locks & leases", icon: "lock", View: LocksView },
  { path: "slow", title: "Slow requests", icon: "slow", View: SlowView },
]);

const RIGHTS_MS = 5000;

const main = find(document, "main");
const sessions = new Latest(new AbortController().signal);

function readAddress() {
  const [, path, query = ""] = /^#\/([^?]*)\??(.*)$/s.exec(location.hash) ?? [];
  const parameters = new Map(query.split("&").map(pair => {
    const [name = "", ...value] = pair.split("=");
    return [name, percentDecode(value.join("="))];
  }));
  return { page: PAGES.find(page => page.path === path) ?? PAGES[0], parameters };
}

/** The tab's history outlasts a session, so each entry notes its user. Anybody else gets only its
 * page, without the keys that it names. @param {string} [user] */
function claimAddress(user) {
  const isForeign = typeof history.state === "string" && history.state !== user;
  history.replaceState(user ?? null, "", isForeign ? `#/${readAddress().page.path}` : undefined);
}

/** Without a stored choice the theme follows the system. */
function switchTheme() {
  const system = matchMedia("(prefers-color-scheme: dark)").matches ? "dark" : "light";
  const theme = (localStorage.getItem("cairn-theme") ?? system) === "dark" ? "light" : "dark";
  if (theme === system) localStorage.removeItem("cairn-theme");
  else localStorage.setItem("cairn-theme", theme);
  applyTheme();
}

function applyTheme() {
  document.documentElement.style.colorScheme = localStorage.getItem("cairn-theme") ?? "";
}

/** The page is loaded anew, so that nothing of this user stays in it or in its address. */
function signOut() {
  setToken(null);
  for (const dialog of Dialog.all) dialog.close();
  history.replaceState(null, "", location.pathname);
  location.reload();
}

/** @param {Monitor} [monitor] It is absent until somebody is signed in. */
function drawTopBar(monitor) {
  const current = readAddress().page;
  const user = monitor && userName();
  const verdict = monitor?.verdict();
  const age = monitor?.error && monitor.age();
  render(find(document, ".top"),
    h("button.skip", { click: () => { main.focus(); } }, "Skip to the content"),
    h("span.brand", {}, h("img", { src: "icon.svg", alt: "", width: 26, height: 26 }), "Cairn"),
    monitor && h("nav", { "aria-label": "Pages" }, PAGES.map(page =>
      h("a", { href: `#/${page.path}`, "aria-current": page === current ? "page" : null },
        icon(page.icon), page.title))),
    h("div.tools", {},
      verdict && h("span", { role: "status" },
        h(`a.badge.pulse.${verdict.tone}`, { href: "#/cluster" }, verdict.word,
          // A screen reader would read it out every second.
          age && h("span", { "aria-hidden": true }, `for ${age}`))),
      user && h("span.user", {}, user),
      user && hasToken() && h("button", { click: signOut }, "Sign out"),
      h("button.quiet", { click: switchTheme, "aria-label": "Switch between light and dark" },
        icon("theme"))));
}

/** @param {AbortSignal} signal It ends with the session. */
function showPages(signal) {
  const monitor = new Monitor(signal);
  const visits = new Latest(signal);
  /** @type {{path: string, view: View} | undefined} */
  let shown;
  const follow = () => {
    claimAddress(userName());
    const { page, parameters } = readAddress();
    if (shown?.path !== page.path) {
      if (shown) for (const dialog of Dialog.all) dialog.dismiss();
      main.replaceChildren();
      if (shown) main.focus({ preventScroll: true });
      scrollTo(0, 0);
      shown = { path: page.path, view: new page.View(main, visits.next(), monitor) };
      document.title = `${page.title} · Cairn`;
    }
    shown.view.show(parameters);
    drawTopBar(monitor);
  };
  addEventListener("hashchange", follow, { signal });
  monitor.addEventListener("change", () => { drawTopBar(monitor); }, { signal });
  // Rights can change at any time. The monitor reports an outage, and has the page drawn again.
  void repeat(signal, () => RIGHTS_MS, () => identify(signal).catch(() => undefined));
  follow();
  for (const suspended of Dialog.all) suspended.open();
}

async function start() {
  const signal = sessions.next();
  drawTopBar();
  credentials.addEventListener("refused", event => {
    const refusal = hasToken() ? /** @type {CustomEvent<string>} */ (event).detail : "";
    addEventListener("hashchange", () => { claimAddress(); }, { signal: sessions.next() });
    setToken(null);
    for (const dialog of Dialog.all) dialog.suspend();
    drawTopBar();
    document.title = "Sign in · Cairn";
    showSignIn(main, refusal, () => void start());
  }, { signal });
  while (!signal.aborted) {
    try {
      await identify(signal);
      showPages(signal);
      return;
    } catch (error) {
      if (codeOf(error) === "unauthenticated" || ended(signal)) return;
      render(main, h("h1", {}, "Connecting"), notice("bad", messageOf(error), " Trying again."));
      await pause(2000, signal);
    }
  }
}

applyTheme();
void start();
