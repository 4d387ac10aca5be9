// How the console changes keys and shows changes. stories.mjs runs these before its own.
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  NODES, button, call, checkAccessibility, confirm, countKeys, fill, finds, open, put, read, row,
  see, story, valueField, valueIs,
} from "./support.mjs";

/** Holds back the page's nth write. `reached` gives its route, with which it can be sent on. */
async function holdWrite(page, nth) {
  const { promise: reached, resolve: reach } = Promise.withResolvers();
  await page.route(/v1\/(txn|kv\?)/, route =>
    route.request().method() !== "GET" && --nth === 0 ? reach(route) : route.continue());
  return { reached };
}

async function edit(page, key, text) {
  await open(page, `keys?key=${key}`);
  await button(page, "Edit").click();
  await valueField(page).fill(text);
}

async function previewUndo(page, moment) {
  await page.getByLabel("Go back to").fill(String(moment));
  await button(page, "Preview").click();
}

test("a folder is counted, deleted in steps, and its neighbours stay", story(async page => {
  await fill("bulk/", 5000);
  for (const key of ["bulk", "bulk0", "bulk-old/a"]) await put(key, "1");
  await open(page, "keys");
  await button(page, "New key").waitFor();
  assert.equal(await button(page, "Delete").count(), 0);
  await row(page, "bulk/").click();
  await button(page, "Delete folder").click();
  await see(page, "This deletes 5,000 keys");
  assert.equal(await countKeys("bulk/"), 5000);
  const { reached } = await holdWrite(page, 2);
  await button(page, "Delete 5,000 keys").click();
  const second = await reached;
  await see(page, /Deleted [1-9][\d,]* of 5,000/);
  await checkAccessibility(page, "phone");
  await button(page, "Cancel").click();
  await second.continue();
  await see(page, "Cancelled. Deleted so far");
  const left = await countKeys("bulk/");
  await see(page, `Deleted so far: ${(5000 - left).toLocaleString("en")} of 5,000`);
  await button(page, "Count the keys").click();
  await confirm(page, `Delete ${left.toLocaleString("en")} keys`);
  assert.deepEqual([await countKeys("bulk/"), await countKeys("bulk")], [0, 3]);
}));

test("without history a delete is called final", story(async page => {
  await put("final/key", "1");
  await call("PUT", "history", { window: 0 });
  try {
    await open(page, "keys?key=final/key");
    await button(page, "Delete").click();
    await see(page, "History is off, so the delete is final");
    await confirm(page, "Delete");
    await page.reload();
    await see(page, "History is off, so a delete is final");
    assert.doesNotMatch(await page.locator("main").innerText(), /Undo/);
    await open(page, "keys?prefix=final/");
    await button(page, "Undo").click();
    await previewUndo(page, "10m");
    await see(page, "History is off, so changes are final");
  } finally {
    await call("PUT", "history", { window: "1h" });
  }
}));

test("a cancelled undo says how far it came", story(async page => {
  const { revision } = await put("{half}/kept", "1");
  await fill("{half}/", 600);
  await open(page, "keys?prefix={half}/");
  await button(page, "Undo").click();
  await previewUndo(page, revision);
  const { reached } = await holdWrite(page, 1);
  await button(page, "Undo 600 changes").click();
  const first = await reached;
  await button(page, "Cancel").click();
  await first.continue();
  await see(page, "Cancelled. Written so far: 512 of 600.");
  assert.equal(await countKeys("{half}/"), 1 + 600 - 512);
}));

test("a save that is cancelled too late says that it saved", story(async page => {
  await put("late/key", "old");
  await edit(page, "late/key", "new");
  page.on("dialog", question => question.accept());
  const { reached } = await holdWrite(page, 1);
  await button(page, "Save").click();
  const write = await reached;
  await button(page, "Cancel").click();
  await write.continue();
  await see(page, "It was too late to cancel. Saved.");
  assert.equal(String(await read("late/key")), "new");
}));

test("a change far into a long line is shown", story(async page => {
  for (const word of ["old", "new"]) await put("wide/key", `${"x".repeat(3000)} ${word} end`);
  await open(page, "keys?key=wide/key");
  await see(page.locator("del"), "x old end");
  await see(page.locator("ins"), "x new end");
}));

test("all changes of a long line are shown, also if they move the rest", story(async page => {
  const filler = Array.from({ length: 30000 }, (_, i) => (i * 7919).toString(36)).join(",");
  await put("wide/twice", `one ${filler} two ${filler.toUpperCase()} three`);
  await put("wide/twice", `first ${filler} second ${filler.toUpperCase()} third`);
  await open(page, "keys?key=wide/twice");
  await see(page.locator("del"), " three");
  const shown = (await page.locator("ins").allTextContents()).join("").replaceAll("+ … ", "");
  assert.match(shown, /first .* second .* third$/);
  assert.ok(shown.length < 5000, shown.length);
}));

test("text with CRLF is edited as text, and keeps its line ends", story(async page => {
  await put("crlf/key", "a=1\r\nb=2\r\n");
  await open(page, "keys?key=crlf/key");
  await button(page, "Edit").click();
  assert.equal(await valueField(page).inputValue(), "a=1\nb=2\n");
  await valueField(page).fill("a=1\nc=3\nb=2\n");
  await confirm(page, "Save");
  assert.equal(String(await read("crlf/key")), "a=1\r\nc=3\r\nb=2\r\n");
}));

test("a new key that exists is not taken for one's own refused write", story(async page => {
  await put("taken/key", "same");
  await open(page, "keys?prefix=taken/");
  await button(page, "New key").click();
  await page.keyboard.type("key");
  await valueField(page).fill("same");
  await button(page, "After a ttl").click();
  await page.getByLabel("Time to live").fill("soon");
  await button(page, "Save").click();
  await page.getByRole("dialog").getByRole("alert").waitFor();
  await page.getByLabel("Time to live").fill("1h");
  await button(page, "Save").click();
  await see(page, "This key exists already");
  assert.equal((await call("GET", "kv/taken/key")).ttl, undefined);
}));

test("a delete promises only what undo can do", story(async page => {
  await put("promise/brief", "1", "?ttl=600");
  await fill("promise/many/", 2001);
  await put("promise/few/key", "1");
  await call("PUT", "history", { window: "150m" });
  try {
    await open(page, "keys?key=promise/brief");
    await button(page, "Delete").click();
    await see(page, "Undo does not bring back a key with a ttl or a lease");
    await button(page, "Cancel").click();
    for (const [folder, promise] of [["few", /^Undo can .* 150 min, except/], ["many", /^Only kvctl undo/]]) {
      await open(page, `keys?prefix=promise/${folder}/`);
      await see(page.locator("h2.path"), `${folder}/`);
      await button(page, "Delete folder").click();
      await see(page.getByRole("dialog"), promise);
      await button(page, "Cancel").click();
    }
  } finally {
    await call("PUT", "history", { window: "1h" });
  }
}));

test("undo takes times as people type them, or gives an example", story(async page => {
  await open(page, "keys?prefix=typed/");
  await button(page, "Undo").click();
  for (const [typed, sent] of [["1h 30m", "-1h30m"], ["5 min", "-5m"], ["2 Hours ago", "-2h"],
    ["2027-01-08 22:20:00", new Date(2027, 0, 8, 22, 20, 0, 999).toISOString()]]) {
    const asked = page.waitForRequest(/[?&]at=/);
    await previewUndo(page, typed);
    assert.equal(new URL((await asked).url()).searchParams.get("at"), sent);
  }
  await previewUndo(page, "last week");
  await see(page.getByRole("alert"), "such as 1h30m");
}));

test("a reload that has waited out an outage does not hold up the next", story(async page => {
  await put("paced/key", "first");
  await open(page, "keys?key=paced/key");
  await see(page, "Live");
  await valueIs(page, "first");
  await page.route(/v1\/kv\/paced/, async route => {
    await page.evaluate(() => {
      const now = performance.now.bind(performance);
      performance.now = () => now() + 60e3;
    });
    await route.continue();
  }, { times: 1 });
  for (const value of ["second", "third", "fourth"]) {
    await put("paced/key", value);
    await valueIs(page, value);
  }
}));

test("a node without its majority does not call its keys live", story(async page => {
  await put("alone/key", "before");
  await open(page, "keys?key=alone/key");
  await see(page, "Live");
  const signalOthers = name => NODES.slice(1).forEach(({ pid }) => process.kill(pid, name));
  signalOthers("SIGSTOP");
  try {
    await see(page, "May be out of date");
  } finally {
    signalOthers("SIGCONT");
  }
  await see(page, "Live");
  await put("alone/key", "after");
  await valueIs(page, "after");
}));

test("undo tells of a key that came and went", story(async page => {
  const before = (await put("{brief}/other", "1")).revision;
  const { revision } = await put("{brief}/key", "short-lived");
  await call("DELETE", "kv/%7Bbrief%7D/key");
  await open(page, "keys?prefix={brief}/");
  await button(page, "Undo").click();
  await previewUndo(page, before);
  await see(page, "Undo would write nothing");
  const between = page.getByRole("group", { name: "Changes in between" });
  await between.getByRole("row", { name: `put {brief}/key short-lived ${revision}` }).waitFor();
  await between.getByRole("row", { name: "delete {brief}/key" }).waitFor();
  await checkAccessibility(page, "phone");
  await previewUndo(page, revision);
  await confirm(page, "Undo 1 change");
  assert.equal(String(await read("{brief}/key")), "short-lived");
}));

test("undo takes a time as the page shows it, today and on a later day", story(async page => {
  await put("pasted/key", "then");
  const secondIsOver = Date.now() + 1100;
  await page.waitForFunction(time => Date.now() > time, secondIsOver);
  await put("pasted/key", "now");
  await open(page, "locks");
  for (const days of [0, 2]) {
    await page.evaluate(ahead => {
      globalThis.Date = class extends Date {
        constructor(time = Date.now() + ahead) { super(time); }
      };
    }, days * 86400e3);
    await open(page, "keys?key=pasted/key");
    const shown = await button(page, "v1").locator("time").innerText();
    if (days > 0) assert.match(shown, /\d{4}, /);
    await open(page, "keys?prefix=pasted/");
    await button(page, "Undo").click();
    await previewUndo(page, shown);
    await page.getByRole("row", { name: "revert pasted/key now then" }).waitFor();
    await button(page, "Cancel").click();
  }
}));

test("a save during an outage names the outage, and works afterwards", story(async page => {
  await put("outage/key", "old");
  await edit(page, "outage/key", "new");
  await page.route(/v1\//, route => route.abort());
  await button(page, "Save").click();
  await see(page.getByRole("dialog"), "The node does not answer. Nothing was written.");
  await page.unrouteAll();
  await confirm(page, "Save");
  assert.equal(String(await read("outage/key")), "new");
}));

test("a write whose answer was lost is known again", story(async page => {
  const loseAnswer = async verb => {
    await page.route(/v1\/txn/, async route => {
      await route.fetch();
      await route.abort();
    }, { times: 1 });
    await button(page.getByRole("dialog"), verb).click();
    await see(page, "may or may not have been made");
  };
  await put("lost/key", "old");
  await edit(page, "lost/key", "first");
  await loseAnswer("Save");
  await confirm(page, "Save");
  assert.equal((await call("GET", "kv/lost/key")).version, "2");

  await valueIs(page, "first");
  await edit(page, "lost/key", "second");
  await loseAnswer("Save");
  await valueField(page).fill("third");
  await confirm(page, "Save");
  await valueIs(page, "third");

  await edit(page, "lost/key", "fourth");
  await loseAnswer("Save");
  await put("lost/key", "theirs");
  await button(page, "Save").click();
  await see(page, "Somebody changed this key");
  await confirm(page, "Overwrite");
  await valueIs(page, "fourth");
  await button(page, "Delete").click();
  await loseAnswer("Delete");
  await confirm(page, "Delete");
}));

test("search results follow changes, also while one of them is open", story(async page => {
  for (const key of ["hunt/a-fox", "hunt/deep/fox"]) await put(key, "1");
  await open(page, "keys?prefix=hunt/");
  await page.getByRole("searchbox").fill("fox");
  await page.getByLabel("Search values too").check();
  await page.getByRole("link", { name: "hunt/deep/fox" }).click();
  await see(page, "Live");
  await finds(page, "hunt/a-fox", "hunt/deep/fox");
  await call("DELETE", "kv/hunt/a-fox");
  await put("hunt/z", "a fox");
  await finds(page, "hunt/deep/fox", "hunt/z");
  await put("hunt/z", "a hare");
  await finds(page, "hunt/deep/fox");
}));

test("search folds the case of all letters", story(async page => {
  for (const key of ["fold/café", "fold/οδοσήμανση", "fold/straße"]) await put(key, "1");
  await open(page, "keys?prefix=fold/");
  for (const [typed, key] of [["É", "café"], ["ΟΔΟΣ", "οδοσήμανση"], ["STRASSE", "straße"]]) {
    await page.getByRole("searchbox").fill(typed);
    await finds(page, `fold/${key}`);
  }
}));

test("the next page of a folder is shown from its top", story(async page => {
  await fill("paged/", 120);
  await open(page, "keys?prefix=paged/");
  await row(page, "Next keys").click();
  await row(page, "0050").waitFor();
  const [first, tree] =
    [await row(page, "0050").boundingBox(), await page.getByRole("tree").boundingBox()];
  assert.ok(first.y >= tree.y && first.y < tree.y + tree.height / 2, `${first.y}, ${tree.y}`);
}));

test("an edit keeps a key's deadline, or says why it cannot yet", story(async page => {
  await put("deadline/key", "old", "?ttl=600");
  await edit(page, "deadline/key", "new");
  const json = { code: "upgrade_pending", detail: "this request needs feature level 11" };
  await page.route(/v1\/txn/, route => route.fulfill({ status: 503, json }), { times: 1 });
  await button(page, "Save").click();
  await see(page, "cannot keep a key's deadline until its upgrade is finished");
  // A ttl that the page worked out by its own clock would now be an hour too long.
  await page.evaluate(time => { Date.now = () => time; }, Date.now() - 3600e3);
  await confirm(page, "Save");
  const { value, ttl } = await call("GET", "kv/deadline/key");
  assert.ok(value === "new" && ttl > 0 && ttl <= 600, `${value}, ${ttl}`);
}));
