// What people do with the console. The stories share one cluster and run in this order, since the
// last ones kill a node, split partitions, turn access control on and freeze a node.
import assert from "node:assert/strict";
import { after, test } from "node:test";
import "./change_stories.mjs";
import { clusterOf, interval, mockApi } from "./mock.mjs";
import {
  NODES, answer, button, call, checkAccessibility, closeBrowser, confirm, encode, finds, open, put,
  read, row, see, send, signIn, story, valueField, valueIs,
} from "./support.mjs";

after(closeBrowser);

/** The first administrator's token, once access control is on. */
let admin;

test("an edit appears live, and never overwrites a change unseen", story(async page => {
  await put("{app}/config", '{"id":12345678901234567890,"mode":"safe"}', "?ttl=3600");
  await open(page, "keys?key={app}/config");
  await valueIs(page, '"id": 12345678901234567890');
  await see(page, "Live");
  await put("{app}/other", "1");
  await row(page, "other").waitFor();

  await button(page, "Edit").click();
  await page.getByRole("textbox", { name: "Value" }).fill('{"mode":"mine"}');
  await put("{app}/config", '{"mode":"theirs"}', "?ttl=3600");
  await button(page, "Save").dblclick();
  await see(page.getByRole("dialog"), '+   "mode": "theirs"');
  assert.equal(String(await read("{app}/config")), '{"mode":"theirs"}');
  await checkAccessibility(page, "light");
  await confirm(page, "Overwrite their change");
  await valueIs(page, "mine");
  assert.ok((await call("GET", `kv/${encode("{app}/config")}`)).ttl > 3000);

  await see(page, "From v2 to v3");
  await see(page.locator("del"), "theirs");
  await checkAccessibility(page, "light", "phone");
  await button(page, "Delete").click();
  await confirm(page, "Delete");
  await see(page, "This key was deleted");
  await button(page, "v1").click();
  await button(page, "Restore this version").click();
  await button(page.getByRole("dialog"), "Restore").click();
  await see(page, "first choose when the key expires");
  await button(page, "Never").click();
  await confirm(page, "Restore");
  assert.equal(String(await read("{app}/config")), '{"id":12345678901234567890,"mode":"safe"}');
}));

test("a ttl can be set, and a ttl or a lease goes only on request", story(async page => {
  const item = () => call("GET", "kv/ending/key");
  const setTtl = async text => {
    await button(page, "After a ttl").click();
    await page.getByLabel("Time to live").fill(text);
  };
  await open(page, "keys?prefix=ending/");
  await button(page, "New key").click();
  await page.getByRole("textbox", { name: "Key", exact: true }).fill("ending/key");
  await setTtl("3654d");
  await button(page, "Save").click();
  await see(page, /^Expected 1 second to 10 years/);
  await checkAccessibility(page, "phone");
  await setTtl("1h30m");
  await confirm(page, "Save");
  assert.equal(Math.round((await item()).ttl / 600), 9);

  await button(page, "Edit").click();
  await call("DELETE", "kv/ending/key"); // An expiry looks the same.
  await button(page, "Save").click();
  await button(page, "Overwrite").click();
  await see(page, "first choose when the key expires");
  assert.equal(await read("ending/key"), null);
  await setTtl("600");
  await confirm(page, "Overwrite");
  assert.ok((await item()).ttl <= 600);

  const { id } = await call("POST", "leases", { ttl: 600 });
  await put("ending/key", "leased", `?lease=${id}`);
  await valueIs(page, "leased");
  await button(page, "Edit").click();
  await call("DELETE", "kv/ending/key");
  await button(page, "Save").click();
  await see(page, "The key had a lease");
  await button(page, "As before").click();
  await valueField(page).fill("again");
  await confirm(page, "Overwrite");
  assert.equal((await item()).lease, id);
  await valueIs(page, "again");
  await button(page, "Edit").click();
  await button(page, "Never").click();
  await see(page, "The key will lose its lease");
  await confirm(page, "Save");
  const { lease, ttl, mod_revision: permanent } = await item();
  assert.deepEqual([lease, ttl], [undefined, undefined]);

  await put("ending/key", "again", "?ttl=600");
  await open(page, "keys?prefix=ending/");
  await button(page, "Undo").click();
  await page.getByLabel("Go back to").fill(String(permanent));
  await button(page, "Preview").click();
  await see(page, "This drops the ttl of 1 key");
  await see(page, "revert (drops ttl)");
}));

test("a key from before an upgrade may have a ttl that it does not show", story(async page => {
  const { revision } = await put("upgraded/key", "old");
  await page.route("**/v1/history", route =>
    route.fulfill({ json: { ttls_unknown_until: revision } }));
  await open(page, "keys?key=upgraded/key");
  await button(page, "Edit").click();
  await valueField(page).fill("new");
  await button(page, "Save").click();
  await see(page, "cannot tell whether the key has a ttl");
  assert.equal(String(await read("upgraded/key")), "old");
  await button(page, "Never").click();
  await confirm(page, "Save");
  await open(page, "keys?prefix=upgraded/");
  await button(page, "Undo").click();
  await page.getByLabel("Go back to").fill(String(revision));
  await button(page, "Preview").click();
  await see(page, "revert (may drop ttl)");
}));

test("no way out of the editor drops an edit without asking", story(async page => {
  const escape = () => page.keyboard.press("Escape");
  await put("draft/key", "saved");
  await open(page, "locks");
  await open(page, "keys?key=draft/key");
  await button(page, "Edit").click();
  await button(page, "Hex").last().click();
  await escape();
  await page.getByRole("dialog").waitFor({ state: "detached" });

  await button(page, "Edit").click();
  await valueField(page).fill("unsaved");
  for (const leave of [escape, escape, escape, () => button(page, "Cancel").click(),
    () => page.evaluate("history.back()")]) {
    assert.equal(await answer(page, false, leave), "confirm");
    assert.equal(await valueField(page).inputValue(), "unsaved");
  }
  assert.equal(await answer(page, false, () => page.evaluate("location.reload()")), "beforeunload");
  await answer(page, true, escape);
  await page.getByRole("dialog").waitFor({ state: "detached" });
  assert.equal(String(await read("draft/key")), "saved");
}));

test("search stays within the open folder", story(async page => {
  for (const key of ["sea/blue", "sea/deep/blue", "sea/green", "sea0blue", "sky/blue"]) {
    await put(key, "1");
  }
  await open(page, "keys?prefix=sea/");
  await page.getByRole("searchbox").fill("blue");
  await finds(page, "sea/blue", "sea/deep/blue");
  await checkAccessibility(page, "light");
  await page.getByRole("link", { name: "sea/deep/blue" }).click();
  await valueIs(page, "1");
  await finds(page, "sea/blue", "sea/deep/blue");
  await page.getByRole("searchbox").fill("se");
  await finds(page);
  await page.getByRole("searchbox").fill("sea/g");
  await finds(page, "sea/green");
  await page.getByRole("searchbox").fill("blue");
  await page.getByRole("link", { name: "Search all keys" }).click();
  await finds(page, "sea/blue", "sea/deep/blue", "sea0blue", "sky/blue");
}));

test("undo shows its changes first, and stops at a key that changed since", story(async page => {
  const revisions = [];
  for (const key of ["changed", "deleted", "same"]) {
    revisions.push((await put(`undo/${key}`, "old")).revision);
  }
  const then = Math.max(...revisions);
  await call("GET", `kv?prefix=undo/&revision=${then}`); // All later writes get higher revisions.
  await put("undo/changed", "newer");
  await call("DELETE", "kv/undo/deleted");
  await put("undo/added", "new");
  await put("undo/session", "new", "?ttl=3600");
  const state = async () => (await call("GET", "kv?prefix=undo/")).items
    .map(({ key, value }) => `${key.slice(5)}=${value}`).join(" ");

  await open(page, "keys?prefix=undo/");
  await button(page, "Undo").click();
  await page.getByLabel("Go back to").fill(String(then));
  await button(page, "Preview").click();
  await see(page, "skip (ttl)");
  assert.deepEqual(await page.locator("dialog .badge").allInnerTexts(),
    ["delete", "revert", "restore", "skip (ttl)"]);
  await checkAccessibility(page, "dark");
  await put("undo/added", "again");
  await button(page, "Undo 3 changes").click();
  await see(page, "A key has changed since the preview. Written so far: 0 of 3.");
  assert.equal(await state(), "added=again changed=newer same=old session=new");
  await button(page, "Preview").click();
  await confirm(page, "Undo 3 changes");
  assert.equal(await state(), "changed=old deleted=old same=old session=new");
}));

test("hostile keys and values stay text, and keep their bytes", story(async page => {
  const markup = '<img src=x onerror="document.title=1"><script>document.title=1</script>';
  const cases = [
    [`odd/${markup.replace("/", "")}`, markup, markup],
    ["odd/a b+c%41?d#e&f=g", "line\r\nend", "line\\u{d}"],
    ["odd/\u202egpj.exe", `{"${"k".repeat(300)}":"<b>"}`, '"<b>"', "\\u{202e}gpj.exe"],
    [Buffer.from("odd/\xff\0", "latin1"), Buffer.from([0, 255, 60]), "00 ff 3c", "\\xff\\u{0}"],
    ["odd/__proto__", "\ufeffmarked", "\\u{feff}marked"],
  ];
  for (const [key, value] of cases) await put(key, value);
  await put("odd/large", "<p>".repeat(300e3));
  await call("POST", "txn", { then: [{ put: "..", value: "two dots" }] });
  await open(page, "keys?prefix=odd/");
  for (const [key, value, shown, name = key.slice(4)] of cases) {
    await row(page, name).click();
    await valueIs(page, shown);
    await button(page, "Edit").click();
    await confirm(page, "Save");
    assert.deepEqual(await read(key), Buffer.from(value));
  }
  await row(page, "large").click();
  await see(page, "This is only the beginning");
  await row(page, /^\.\.$/).click();
  await valueIs(page, "two dots");

  await page.getByRole("searchbox").fill("ONERROR");
  await see(page, "1 found");
  await page.getByRole("searchbox").fill("marked");
  await page.getByLabel("Search values too").check();
  await page.getByRole("link", { name: "odd/__proto__" }).waitFor();
  assert.equal(await page.locator("main img, main script, main b").count(), 0);
  assert.equal(await page.title(), "Keys · Cairn");
  await assert.rejects(page.evaluate("document.body.innerHTML = '<b>'"), /TrustedHTML/);
}, /TrustedHTML/));

test("the keyboard alone finds, edits and creates a key", story(async page => {
  const press = async (...keys) => { for (const key of keys) await page.keyboard.press(key); };
  const tabTo = async target => {
    await target.waitFor();
    for (let i = 0; i < 40; i++) {
      if (await target.evaluate(element => element === document.activeElement)) return;
      await press("Tab");
    }
    assert.fail(`Tab does not reach ${target}`);
  };
  await put("!/first", "before"); // No other story has a key before it.
  await open(page, "cluster");
  await tabTo(page.getByRole("link", { name: "Keys" }));
  await press("Enter");
  await row(page, "!/").waitFor();
  await press("/", "Tab", "End", "Home");
  await press("ArrowDown", "ArrowRight");
  await row(page, "first").waitFor();
  await press("ArrowDown", "Enter");
  await tabTo(button(page, "Edit"));
  await press("Enter", "Control+a", "x", "Control+Enter");
  await valueIs(page, /^x$/);
  await page.locator("button:focus", { hasText: "Edit" }).waitFor();

  await tabTo(page.getByRole("link", { name: "!/" }));
  await press("Enter");
  await tabTo(button(page, "New key"));
  await press("Enter");
  await page.keyboard.type("\\xfe");
  await press("Enter");
  await see(page, "The value is empty");
  assert.deepEqual(await read(Buffer.from("!/\xfe", "latin1")), Buffer.alloc(0));
}));

test("locks show holders and waiters, leases keys, slow requests phases", story(async page => {
  const { token } = await call("PUT", "locks/nightly?ttl=600", "<host-a>");
  const waiter = send("PUT", "locks/nightly?ttl=600&wait=600", "host-b");
  const { id } = await call("POST", "leases", { ttl: 600 });
  await put("service/a", "up", `?lease=${id}`);
  await open(page, "locks");
  await see(page.getByRole("row", { name: "nightly <host-a>" }), "1 waiter");
  await see(page.getByRole("row", { name: "nightly <host-a>" }), "host-b");
  await checkAccessibility(page, "light");
  await call("DELETE", `locks/nightly?token=${token}`);
  await waiter;
  await button(page, id).click();
  await page.getByRole("link", { name: "service/a" }).click();
  await valueIs(page, "up");

  await open(page, "slow");
  await button(page, "Slowest").click();
  await page.getByRole("row", { name: "write" }).first().click();
  await see(page.locator(".waterfall"), "commit");
  await checkAccessibility(page, "phone");
}));

test("a slow transaction shows its trace, and its phases within the decision", story(async page => {
  const phases = [{ name: "prepare", ms: 4 }, { name: "decide", ms: 6 }, { name: "commit", ms: 6 }];
  const slow = { ended: new Date().toISOString(), kind: "txn", partition: 0, outcome: "ok", ms: 10,
    phases, trace_id: "4bf92f3577b34da6a3ce929d0e0e4736" };
  await page.route("**/v1/debug/slow*", route => route.fulfill({ json: { requests: [slow] } }));
  await open(page, "slow");
  await see(page, slow.trace_id);
  await see(page.getByRole("row", { name: "txn" }), "4bf92f35");
  const begins = await page.locator(".waterfall .track span").evaluateAll(
    bars => bars.map(bar => bar.style.marginLeft));
  assert.deepEqual(begins, ["0%", "40%", "40%"]);
  await checkAccessibility(page, "phone");
}));

test("zones and a split are drawn from the cluster's answer", story(async page => {
  const cluster = clusterOf(6, 2);
  cluster.nodes.forEach((node, i) => { node.zone = ["east", "east", "west", "north"][i % 4]; });
  cluster.partitions[0].intervals = [interval(0, 8), interval(32, 64)];
  cluster.partitions[1].intervals = [interval(8, 32)];
  await mockApi(page, cluster);
  await open(page, "cluster");
  await button(page, "Zones").waitFor();
  assert.deepEqual(await page.locator(".zone").allInnerTexts(), ["east", "north", "west"]);
  assert.equal(await page.locator("path.leader").count(), 2);
  await button(page, "Zones").click();
  assert.equal(await page.locator("path.leader").count(), 1);

  // Three o'clock is a quarter of the way round, which equal shares would give to partition 0.
  const { width } = await page.getByRole("slider").boundingBox();
  await page.getByRole("slider").hover({ position: { x: 0.9 * width, y: 0.5 * width } });
  await see(page.locator(".hub"), "Partition 1");
  await page.mouse.move(0, 0);
  const move = { from: 0, to: 2, intervals: [interval(48, 64)], bytes: "0" };
  cluster.resharding = { to: 3, percent: 40, move };
  await see(page.locator(".hub"), "40%");
  await page.locator("path.moving").waitFor();
  cluster.partitions[0].intervals[1] = interval(32, 48);
  cluster.partitions.push({ ...cluster.partitions[1], id: 2, intervals: [interval(48, 64)] });
  cluster.resharding = null;
  await see(page, "Resharding ended with 3 partitions");
}));

test("the node's findings are shown, and only a problem needs attention", story(async page => {
  const health = { findings: [{ severity: "notice", text: "node 1 is drained" }] };
  await mockApi(page, clusterOf(3, 1), health);
  await open(page, "cluster");
  await see(page, "Node 1 is drained");
  await see(page, "60.2 ms");
  await see(page.getByRole("status"), "Healthy");
  health.findings = [{ severity: "problem", text: "node 2 is down", command: "kvctl member" }];
  await see(page.locator(".findings code"), "kvctl member");
  await see(page, "Needs attention");
  health.failures_tolerated = -1;
  await see(page.locator(".single"), "Writes fail");
}));

test("one partition shows replicas and largest folders in place of a ring", story(async page => {
  const cluster = clusterOf(3, 1);
  await mockApi(page, cluster);
  await open(page, "cluster");
  await page.getByRole("link", { name: "tenants/" }).waitFor();
  await see(page.locator(".single"), "Behind");
  assert.equal(await page.getByRole("slider").count(), 0);
  await checkAccessibility(page, "light", "phone");
  cluster.resharding = { to: 2, percent: 0 };
  await page.getByRole("slider").waitFor();
}));

test("long keys that differ only at the end look different", story(async page => {
  const names = [1, 2].map(number => `${"customer-".repeat(12)}${number}`);
  for (const name of names) await put(`long/${name}`, "1");
  await open(page, "keys?prefix=long/");
  const picture = name => row(page, name).locator(".label").screenshot();
  assert.ok(!(await picture(names[0])).equals(await picture(names[1])));
  await checkAccessibility(page, "phone");
}));

test("rates and latencies count the calls of an embedding program", story(async page => {
  await mockApi(page, clusterOf(1, 1));
  let looks = 0;
  await page.route(/\/metrics$/, route => {
    looks++;
    return route.fulfill({ body: [
      'cairn_calls_total{kind="get",outcome="ok"}', 'cairn_calls_total{kind="put",outcome="ok"}',
      ...["1e-05", "+Inf"].map(bound => `cairn_call_seconds_bucket{kind="get",le="${bound}"}`),
    ].map(name => `${name} ${100 * looks}\n`).join("") });
  });
  await open(page, "cluster");
  for (const kind of ["reads", "writes"]) await see(page, new RegExp(`^[1-9]\\S* ${kind}/s$`));
  await see(page.locator(".tile", { hasText: "Read latency" }), /^5(\.0+)? µs$/);
}));

test("1,024 partitions and a million keys take few requests and elements", story(async page => {
  const asked = await mockApi(page, clusterOf(9, 1024));
  const withinBounds = async (listsMax, keysMax) => {
    const lists = asked.splice(0).filter(({ pathname }) => pathname === "/v1/kv");
    const keys = lists.reduce((sum, { items }) => sum + items, 0);
    const elements = await page.locator("*").count();
    assert.ok(lists.length <= listsMax && keys <= keysMax && elements < 1500,
      `${lists.length} lists, ${keys} keys, ${elements} elements`);
  };
  await open(page, "cluster");
  await see(page, "1,000,000 keys");
  await see(page, "1–16 of 1,024");
  await withinBounds(0, 0);
  await open(page, "keys?key=flat/765432");
  await row(page, "765433").waitFor();
  await withinBounds(3, 102);
  // From here on the bounds leave room for one round of refreshing the open folders.
  await row(page, "tenants/").click();
  await row(page, "049/").waitFor();
  await withinBounds(1 + 3, 51);
  await page.getByRole("searchbox").fill("tenants/999/9");
  await see(page, /10 found. Searched the first \d+,000 keys/);
  await withinBounds(11 + 3, 10110);
}));

test("the page polls and says so if the cluster cannot watch a prefix", story(async page => {
  await page.route(/v1\/watch/, route =>
    route.fulfill({ status: 403, json: { code: "forbidden", detail: "no right to watch" } }));
  await put("polled/key", "before");
  await open(page, "keys?key=polled/key");
  await see(page, /The watch failed\. .*The page polls instead\./);
  await valueIs(page, "before");
  await put("polled/key", "after");
  await valueIs(page, "after");
}));

test("rates count the native protocol and the etcd API", story(async page => {
  await mockApi(page, clusterOf(3, 1));
  let calls = 0;
  await page.route(/\/metrics$/, route => route.fulfill({ body: [
    'cairn_client_requests_total{verb="get"}', 'cairn_client_requests_total{verb="request"}',
    'cairn_etcd_calls_total{method="Put",code="OK"}',
  ].map(name => `${name} ${calls += 50}\n`).join("") }));
  await open(page, "cluster");
  for (const kind of ["reads", "writes", "others"])
    await page.getByText(new RegExp(`^[1-9]\\S* ${kind}/s$`)).waitFor();
}));

test("the rate tiles show what a real node has served", story(async page => {
  // The page's clock stands still, and its second look at the node waits for the story.
  await page.addInitScript(() => {
    const start = Date.now();
    Date.now = () => start + (globalThis.passed ?? 0);
  });
  const secondRequests = [/\/metrics$/, /\/v1\/cluster$/].map(url => {
    let count = 0;
    return new Promise(resolve => void page.route(url, route => {
      if (++count === 1) void route.continue();
      else resolve(route);
    }));
  });
  await open(page, "cluster");
  const held = await Promise.all(secondRequests);
  let slowestRead = 0;
  for (let i = 0; i < 20; i++) await put(`rated/${i}`, "1");
  for (let i = 0; i < 60; i++) {
    const began = performance.now();
    await read(`rated/${i % 20}`);
    slowestRead = Math.max(slowestRead, performance.now() - began);
  }
  await page.evaluate(() => { globalThis.passed = 2000; });
  for (const route of held) await route.continue();
  await see(page, /^30 reads\/s$/);
  await see(page, /^10 writes\/s$/);
  await see(page, /^1\d entries\/s$/);  // Sessions and clocks add a few to those of the puts.
  const tile = page.locator(".tile", { hasText: "Read latency" });
  const shown = await tile.locator(".figures strong").allInnerTexts();
  const unitMs = { "µs": 1e-3, "ms": 1, "s": 1e3 };
  const [p50, p99] = shown.map(text => parseFloat(text) * unitMs[text.split(" ")[1]]);
  // No bucket ends at more than three times its start.
  assert.ok(p50 > 0 && p50 <= p99 && p99 <= 3 * slowestRead, `${shown}, ${slowestRead} ms`);
}));

test("a leader can be moved, and a failover can be watched", story(async page => {
  await page.goto(NODES[0].url);
  await see(page, "Tolerates 1 failure");
  await put("traffic", "1");
  await page.locator(".tile", { hasText: "Write latency" }).getByText("peak").waitFor();
  await checkAccessibility(page, "light");

  const partition = (await call("GET", "cluster")).partitions.find(({ leader }) => leader !== 3);
  await page.getByRole("slider").focus();
  for (let i = 0; i < partition.id; i++) await page.keyboard.press("ArrowRight");
  await page.keyboard.press("Enter");
  await page.getByLabel("New leader").selectOption("3");
  await confirm(page, "Move the leadership");
  await see(page, /Node 3 now leads/);
  process.kill(NODES[2].pid, "SIGKILL");
  await see(page, "Node 3 went down");
  await see(page, "One more failure would stop partitions 0, 1, 2, 3");
  await see(page, /Node [12] now leads/);
  await page.locator("path.down").waitFor();
  await checkAccessibility(page, "phone");
}));

test("the ring follows a real split, and shows the zones that nodes get", story(async page => {
  await open(page, "cluster");
  await page.locator('[aria-valuemax="3"]').waitFor();
  await call("POST", "cluster/partitions", { count: 6 });
  await page.locator('[aria-valuemax="5"]').waitFor();
  const zones = ["east", "north", "west"];
  await call("POST", "cluster/nodes", { zones: zones.map((zone, i) => ({ id: i + 1, zone })) });
  await button(page, "Zones").waitFor();
  assert.deepEqual(await page.locator(".zone").allInnerTexts(), zones);
}));

test("a user signs in, and gets only what the token allows", story(async page => {
  for (const key of ["shop/open", "prices/tea", "secret/plan"]) await put(key, "1");
  admin = (await call("POST", "auth/init")).token;
  await call("PUT", "auth/roles/shop", { grants: [
    { prefix: "shop/", rights: ["read", "write"] }, { prefix: "prices/", rights: ["read"] },
  ] }, admin);
  await call("PUT", "auth/users/ann", { roles: ["shop"] }, admin);
  const { token, tokens } = await call("POST", "auth/tokens", { user: "ann" }, admin);

  await open(page, "keys?key=prices/tea");
  await signIn(page, "cairn_wrong");
  await page.getByRole("alert").waitFor();
  await checkAccessibility(page, "light");
  await signIn(page, token);
  await see(page, "Read only");
  await row(page, "shop/").click();
  await row(page, "open").click();
  assert.equal(await row(page, "secret/").count(), 0);
  await button(page, "Edit").click();
  await page.getByRole("textbox", { name: "Value" }).fill("yes");
  await confirm(page, "Save");
  assert.equal(String(await read("shop/open", admin)), "yes");
  await open(page, "keys?key=secret/plan");
  await page.getByRole("alert").waitFor();
  await open(page, "slow");
  await see(page, "Only an administrator");
  assert.equal(await page.evaluate("document.cookie + localStorage.length"), "0");

  await call("DELETE", `auth/tokens/${tokens[0].id}`, undefined, admin);
  await open(page, "locks");
  await see(page.getByRole("alert"), "revoked");
  await signIn(page, admin);
  await button(page, "Sign out").click();
  await page.getByLabel("Token").waitFor();
  assert.equal(await page.evaluate("sessionStorage.length"), 0);
}));

test("a new user finds her prefixes, and her first key outlasts her token", story(async page => {
  await call("PUT", "auth/roles/team", { grants: [
    { prefix: "teams/red/", rights: ["read", "write"] }, { prefix: "manual/", rights: ["read"] },
    { prefix: "tmp-", rights: ["read", "write", "lease"] },
  ] }, admin);
  await call("PUT", "auth/users/bea", { roles: ["team"] }, admin);
  const newToken = () => call("POST", "auth/tokens", { user: "bea" }, admin);
  const first = await newToken();
  await open(page, "keys");
  await signIn(page, first.token);
  await row(page, "manual/").waitFor();
  await page.getByRole("row", { name: "tmp- read, write, lease" }).waitFor();
  assert.equal(await button(page, "Add a key").count(), 2);
  await checkAccessibility(page, "light", "phone");
  await row(page, "teams/").click();
  await row(page, "red/").waitFor();

  await button(page, "New key").click();
  await page.keyboard.type("first");
  await valueField(page).fill("hello");
  await call("DELETE", `auth/tokens/${first.tokens[0].id}`, undefined, admin);
  await see(page, "Your unsaved edit comes back");
  await signIn(page, (await newToken()).token);
  await confirm(page, "Save");
  await row(page, "first").waitFor();
  assert.equal(String(await read("teams/red/first", admin)), "hello");
}));

/** Makes a user with a role of her own, and returns a new token of hers. */
async function userWith(name, grants) {
  await call("PUT", `auth/roles/${name}`, { grants }, admin);
  await call("PUT", `auth/users/${name}`, { roles: [name] }, admin);
  return call("POST", "auth/tokens", { user: name }, admin);
}

test("nothing of one user is left for the next who signs in", story(async page => {
  const grants = [{ prefix: "diary/", rights: ["read", "write"] }];
  await call("PUT", "kv/diary/monday", "saved", admin);
  for (const signsOut of [false, true]) {
    const { token, tokens } = await userWith("cleo", grants);
    await open(page, "keys?key=diary/monday");
    await signIn(page, token);
    await button(page, "Edit").click();
    await valueField(page).fill("a secret draft");
    if (signsOut) await page.locator(".top button", { hasText: "Sign out" }).dispatchEvent("click");
    else await call("DELETE", `auth/tokens/${tokens[0].id}`, undefined, admin);
    await signIn(page, (await userWith("dan", [])).token);
    await see(page.locator(".user"), "dan");
    assert.equal(await page.locator("dialog").count(), 0);
    assert.doesNotMatch(page.url(), /diary/);
    await button(page, "Sign out").click();
    await page.getByLabel("Token").waitFor();
  }
}));

test("the way back shows no key of the user before", story(async page => {
  await open(page, "keys?key=diary/monday");
  await signIn(page, (await userWith("cleo", [{ prefix: "diary/", rights: ["read"] }])).token);
  await valueIs(page, "saved");
  await page.getByRole("link", { name: "Locks" }).click();
  await button(page, "Sign out").click();
  await signIn(page, (await userWith("dan", [])).token);
  await see(page.locator(".user"), "dan");
  await page.goBack();
  await page.getByRole("searchbox").waitFor();
  assert.doesNotMatch(page.url() + await page.locator("main").innerText(), /diary|monday/);
}));

test("a value goes with the right to read it", story(async page => {
  const grant = prefix => userWith("gus", [{ prefix, rights: ["read"] }]);
  await open(page, "keys?key=diary/monday");
  await signIn(page, (await grant("diary/")).token);
  await valueIs(page, "saved");
  await grant("diary/tuesday");
  await see(page.getByRole("alert").locator("code"), /^read$/);
  assert.doesNotMatch(await page.locator("main").innerText(), /saved/);
  await grant("diary/");
  await valueIs(page, "saved");
}));

test("the page follows a change of rights, and names a missing one as code", story(async page => {
  const grant = (...rights) => userWith("eve", [{ prefix: "prices/", rights }]);
  await open(page, "keys?key=prices/tea");
  await signIn(page, (await grant("read")).token);
  await see(page, "Read only");
  await grant("read", "write");
  await button(page, "Delete").click();
  await see(page, "Undo can bring it back");
  await page.keyboard.press("Escape");
  await open(page, "keys?key=secret/plan");
  await see(page.getByRole("alert").locator("code"), /^read$/);
  assert.doesNotMatch(await page.locator("main").innerText(), /`/);
}));

test("a forbidden folder is not called empty, and a search passes over it", story(async page => {
  await open(page, "keys?prefix=secret/");
  await signIn(page, (await userWith("fay", [{ prefix: "prices/", rights: ["read"] }])).token);
  await see(page, "You may not read the keys of this folder");
  await page.getByRole("searchbox").fill("tea");
  await finds(page);
  await page.getByRole("link", { name: "Search all keys" }).click();
  await finds(page, "prices/tea");
  assert.equal(await page.getByRole("alert").count(), 0);
  await userWith("fay", [{ prefix: "secret/", rights: ["write"] }]);
  await open(page, "keys?prefix=secret/");
  await page.reload();
  await row(page, "No keys that you may read").waitFor();
  assert.equal(await button(page, "Delete folder").count(), 0);
}));

test("the page of a frozen node shows its age", story(async page => {
  await open(page, "cluster");
  await signIn(page, admin);
  await see(page, "Tolerates no failure");
  process.kill(NODES[0].pid, "SIGSTOP");
  try {
    // A request fails only after 30 s.
    await see(page.getByRole("status"), /^for 1?\d s$/);
    await see(page, "This is the cluster as it was at");
    await page.locator(".stale").waitFor();
    await checkAccessibility(page, "phone");
    await page.getByRole("link", { name: "Keys" }).click();
    await see(page, "May be out of date");
  } finally {
    process.kill(NODES[0].pid, "SIGCONT");
  }
  await see(page, "Live");
  await see(page, "Needs attention");
}));
