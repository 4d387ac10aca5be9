// The page of keys: the tree or the search on one side, a key or a prefix on the other.
/** @import { KeyChange } from "./live.js" */
/** @import { Monitor } from "./monitor.js" */
/** @import { Bytes } from "./types.js" */
import { folderOf, foldersOf, showKey } from "./bytes.js";
import { deleteFolder } from "./deletion.js";
import { find, h, render } from "./dom.js";
import { createKey } from "./editor.js";
import { clock, count, number, timeOf } from "./format.js";
import { KeyPane } from "./key_pane.js";
import { follow } from "./live.js";
import { Latest, coalesce, pause, repeat } from "./pace.js";
import { Search } from "./search.js";
import { grantedIn, may, mayEdit } from "./session.js";
import { sizeCard } from "./sizes.js";
import { Tree } from "./tree.js";
import { undoChanges } from "./undo.js";
import {
  badge, card, empty, icon, keyLabel, keyLink, keysAddress, notice, table,
} from "./widgets.js";

const CHANGES_MAX = 12;
const CRUMBS_MAX = 8;
const GRANTS_MAX = 50;
const REFRESH_MS = 500;
const ELSEWHERE_MS = 15e3;

/** Shows a restricted user where she may work, since the tree cannot tell her.
 * @param {Bytes} scope @param {(prefix: Bytes) => void} create */
function rightsCard(scope, create) {
  const prefixes = grantedIn(scope);
  if (mayEdit(scope) || prefixes.length === 0) {
    return !may("read", scope) && notice("info", "You may not read the keys of this folder.");
  }
  const rows = prefixes.slice(0, GRANTS_MAX).map(prefix => h("tr", {},
    h("td.cut", {}, h("a.mono", { href: keysAddress("prefix", folderOf(prefix)) },
      keyLabel(showKey(prefix)) || "All keys")),
    h("td.wrap", {}, ["read", "write", "lease", "admin", "backup"]
      .filter(right => may(right, prefix)).join(", ")),
    h("td", {}, mayEdit(prefix) ? h("button.link", {
      click: () => { create(prefix); }, "aria-label": `Add a key to ${showKey(prefix)}`,
    }, "Add a key…") : may("write", prefix) && h("span.muted", {}, "Editing needs read too"))));
  return card("Your prefixes", prefixes.length > GRANTS_MAX && h("span.muted.small", {},
    `the first ${GRANTS_MAX} of ${number(prefixes.length)}`),
  table("Your prefixes", ["Prefix", "Rights", "Action"], rows));
}

export class KeysView {
  /** The prefix that is shown, or the folder of the key that is. @type {Bytes | undefined} */
  #scope;
  /** The scope, or the folder above it that a search covers. @type {Bytes | undefined} */
  #watched;
  /** @type {KeyPane | undefined} */
  #pane;
  /** The newest is first. @type {KeyChange[]} */
  #changes = [];
  /** Why the page polls; empty while it watches, and undefined at first.
   * @type {string | undefined} */
  #polling;
  /** The folders to read again. @type {Set<Bytes>} */
  #stale = new Set();
  #paneIsStale = false;
  #drawDue = false;

  /** @param {HTMLElement} root @param {AbortSignal} signal @param {Monitor} monitor */
  constructor(root, signal, monitor) {
    this.monitor = monitor;
    let wasBehind = false;
    monitor.addEventListener("change", () => {
      if ((wasBehind && !monitor.mayBeBehind()) || this.#pane?.needsLoad()) this.#refresh();
      wasBehind = monitor.mayBeBehind();
      this.#redraw();
    }, { signal });
    this.root = root;
    this.signal = signal;
    this.tree = new Tree(signal, this.#redraw);
    this.search = new Search(signal, this.#redraw);
    this.watches = new Latest(signal);
    this.panes = new Latest(signal);
    this.catchUp = coalesce(signal, REFRESH_MS, () => this.#reload());
    // The watch covers only the scope, so the rest of the tree is read again now and then.
    void pause(ELSEWHERE_MS, signal).then(() => repeat(signal, () => ELSEWHERE_MS, async () => {
      for (const prefix of [...this.tree.folders.keys()]) await this.tree.load(prefix);
    }));
    addEventListener("keydown", event => {
      if (event.key !== "/" || document.querySelector("dialog, input:focus")) return;
      event.preventDefault();
      find(root, "[type=search]").focus();
    }, { signal });
  }

  /** @param {Map<string, Bytes>} parameters */
  show(parameters) {
    const key = parameters.get("key");
    const scope = key ? folderOf(key) : folderOf(parameters.get("prefix") ?? "");
    const signal = this.panes.next();
    this.#pane = key ? new KeyPane(key, signal, this.#redraw, this.#refresh) : undefined;
    void this.#pane?.load();
    this.tree.reveal(key ? "key" : "prefix", key ? key : scope);
    this.search.moveTo(scope, Boolean(key));
    this.#scope = scope;
    if (this.search.folder !== this.#watched) this.#follow(this.search.folder);
    this.#draw();
    // On a narrow screen the pane lies below the tree.
    if (key && matchMedia("(max-width: 860px)").matches) find(this.root, ".pane").scrollIntoView();
  }

  /** @param {Bytes} prefix */
  #follow(prefix) {
    [this.#watched, this.#changes, this.#polling] = [prefix, [], undefined];
    void follow(prefix, {
      changed: (change, value) => {
        this.search.follow(change, value);
        this.#changes = [change, ...this.#changes.slice(0, CHANGES_MAX - 1)];
        this.#outdate(change.key, change.key === this.#pane?.key);
      },
      refresh: this.#refresh,
      polling: reason => {
        this.#polling = reason;
        if (reason === "") this.search.restart(); // A new watch has missed what came before it.
        this.#redraw();
      },
    }, this.watches.next());
  }

  /** Has the open folders above a key read again. @param {Bytes} key @param {boolean} paneToo */
  #outdate(key, paneToo) {
    for (const prefix of this.tree.folders.keys()) {
      if (key.startsWith(prefix)) this.#stale.add(prefix);
    }
    this.#paneIsStale ||= paneToo;
    this.catchUp();
  }

  #refresh = () => { this.#outdate(this.#scope ?? "", true); };

  async #reload() {
    const [folders, pane] = [[...this.#stale].reverse(), this.#paneIsStale && this.#pane];
    [this.#stale, this.#paneIsStale] = [new Set(), false];
    this.#redraw();
    if (pane) await pane.load();
    for (const prefix of folders) await this.tree.load(prefix);
  }

  #redraw = () => {
    if (this.#drawDue) return;
    this.#drawDue = true;
    requestAnimationFrame(() => {
      this.#drawDue = false;
      if (!this.signal.aborted) this.#draw();
    });
  };

  /** @param {Bytes} scope */
  #crumbs(scope) {
    const folders = foldersOf(scope);
    const shown = folders.slice(-CRUMBS_MAX);
    if (!this.#pane && scope === "") return h("h2.path", {}, "All keys");
    return h("h2.path.mono", {},
      shown.map((prefix, i) => h("a", { href: keysAddress("prefix", prefix) },
        showKey(prefix.slice(shown[i - 1]?.length ?? 0)))),
      this.#pane && h("span", {}, showKey(this.#pane.key.slice(scope.length))));
  }

  /** @param {Bytes} prefix */
  #create = prefix => {
    createKey(prefix, key => {
      location.hash = keysAddress("key", key);
      this.#outdate(key, false);
    });
  };

  /** @param {Bytes} scope */
  #prefixTools(scope) {
    const undo = () => {
      undoChanges(scope ? `${showKey(scope)}…` : "All keys", { prefix: scope }, this.#refresh);
    };
    const remove = () => { deleteFolder(scope, this.#refresh); };
    const editable = [scope, ...grantedIn(scope)].find(mayEdit);
    return editable !== undefined && [
      editable === scope && scope !== "" && h("button", { click: remove }, "Delete folder…"),
      editable === scope && h("button", { click: undo }, icon("undo"), "Undo…"),
      h("button.primary", { click: () => { this.#create(editable); } }, icon("plus"), "New key…"),
    ];
  }

  /** @param {Bytes} scope */
  #prefixContent(scope) {
    const listing = this.tree.folders.get(scope)?.listing;
    const rows = this.#changes.map(({ key, kind, revision, preview }) => h("tr", {},
      h("td.muted", {}, clock(timeOf(revision))),
      h("td", {}, badge(kind === "put" ? "info" : "bad", kind)),
      h("td.cut", {}, keyLink(key)), h("td.cut.mono.muted", {}, preview)));
    return [
      listing?.filtered && grantedIn(scope).length > 0 &&
        notice("info", "You see only the keys that you may read."),
      rightsCard(scope, this.#create),
      sizeCard(scope, listing?.totals),
      !this.#polling && card("Latest changes",
        rows.length > 0 && h("span.muted.small", {}, `the last ${count(rows.length, "change")}`),
        rows.length > 0 ? table("Latest changes", ["Time", "Event", "Key", "Value"], rows)
          : empty("No changes yet", "Writes to these keys appear here as they happen.")),
    ];
  }

  #draw() {
    const scope = this.#scope ?? "";
    const live = this.monitor.mayBeBehind() ? badge("warn", "May be out of date")
      : this.#polling === "" ? h("span.badge.pulse.good", {}, "Live")
        : this.#polling && badge("warn", "Polling");
    render(this.root, h("h1.unseen", {}, "Keys"), h("div.keys", {},
      h("div.card.browser", {}, this.search.field(),
        this.search.text ? this.search.results(this.#pane?.key, Boolean(this.#polling))
          : this.tree.draw()),
      h("div.stack.pane", {},
        h("div.page-head", {}, this.#crumbs(scope), live,
          h("div.tools", {}, this.#pane ? this.#pane.tools() : this.#prefixTools(scope))),
        this.#polling && notice("info", this.#polling, " The page polls instead."),
        this.#pane ? this.#pane.content() : this.#prefixContent(scope))));
    this.tree.scroll(this.root);
  }
}
