// The browser, the nodes and the checks that the console's tests share.
import assert from "node:assert/strict";
import axe from "axe-core";
import { chromium } from "playwright-core";

/** console_test.py has started them: [{url, pid}]. The browser uses the first. */
export const NODES = JSON.parse(process.env.CAIRN_NODES);
const TIME_SCALE = Number(process.env.CAIRN_PATIENCE ?? 1);

const browser = await chromium.launch({
  executablePath: process.env.CAIRN_CHROMIUM,
  args: ["--disable-gpu", "--no-proxy-server",
    "--host-resolver-rules=MAP * ~NOTFOUND, EXCLUDE 127.0.0.1"],
});

/** Makes a browser profile. It does not know the tests' CA, so it takes any node's certificate. */
export async function newContext(options) {
  const context =
    await browser.newContext({ reducedMotion: "reduce", ignoreHTTPSErrors: true, ...options });
  context.setDefaultTimeout(20e3 * TIME_SCALE);
  return context;
}
const usualContext = await newContext();

export const closeBrowser = () => browser.close();

/** Percent-encodes text as UTF-8, or a Buffer as it is. */
export const encode = key => Buffer.from(key).toString("hex").replace(/../g, "%$&");

/** Sends a request, again while the cluster is too busy, and returns the response. */
export async function send(method, path, body, token, node = NODES[0]) {
  for (let tries = 1; ; tries++) {
    const response = await fetch(`${node.url}/v1/${path}`, {
      method, headers: token ? { Authorization: `Bearer ${token}` } : {},
      body: body?.constructor === Object ? JSON.stringify(body) : body,
    });
    if (response.status !== 503 || tries === 5) return response;
  }
}

export async function call(method, path, body, token, node) {
  const response = await send(method, path, body, token, node);
  const answer = await response.json();
  assert.ok(response.ok, `${method} ${path}: ${answer.detail}`);
  return answer;
}

export const put = (key, value, query = "") => call("PUT", `kv/${encode(key)}${query}`, value);

/** Puts the keys `${prefix}0000` and so on. */
export async function fill(prefix, keys) {
  for (let first = 0; first < keys; first += 1000) {
    await call("POST", "txn", { then: Array.from({ length: Math.min(1000, keys - first) }, (_, i) =>
      ({ put: prefix + String(first + i).padStart(4, "0"), value: "1" })) });
  }
}

export const countKeys = async prefix =>
  Number((await call("GET", `kv?prefix=${encode(prefix)}&count_only`)).count);

/** Returns the value as a Buffer, or null. */
export async function read(key, token) {
  const response = await send("GET", `kv/${encode(key)}?raw`, undefined, token);
  return response.status === 404 ? null : Buffer.from(await response.arrayBuffer());
}

/** Runs a story in a new tab. It fails if the page throws, breaks its security policy, or asks
 * anybody but its node. `provoked` matches a complaint that the story itself causes. */
export const story = (run, provoked, context = usualContext) => async () => {
  const page = await context.newPage();
  const faults = [];
  page.on("pageerror", error => faults.push(error.stack));
  page.on("console", message => {
    if (/Content.Security.Policy|Trusted/i.test(message.text())) faults.push(message.text());
  });
  page.on("request", request => {
    if (!request.url().startsWith(NODES[0].url)) faults.push(`it asked ${request.url()}`);
  });
  try {
    await run(page);
    assert.deepEqual(faults.filter(fault => !provoked?.test(fault)), []);
  } catch (error) {
    console.log(faults, (await page.locator("body").innerText()).slice(0, 3000));
    throw error;
  } finally {
    await page.close();
  }
};

export const open = (page, address) => page.goto(`${NODES[0].url}/ui/#/${address}`);
export const see = (place, text) => place.getByText(text).first().waitFor();
export const button = (place, name) => place.getByRole("button", { name });
export const row = (page, name) => page.getByRole("treeitem", { name }).first();
export const valueField = page => page.getByRole("textbox", { name: "Value" });
export const valueIs = (page, text) =>
  page.locator("pre.value").filter({ hasText: text }).waitFor();

/** Waits until the search has ended with these keys. */
export async function finds(page, ...keys) {
  await page.waitForFunction(wanted => {
    const shown = [...document.querySelectorAll(".results li")].map(item => item.textContent);
    const status = document.querySelector(".results [role=status]")?.textContent;
    return status?.startsWith(`${wanted.length} found`) && String(shown) === String(wanted);
  }, keys);
}

/** Presses the button that confirms the dialog, and waits until that has worked. */
export async function confirm(page, name) {
  await button(page.getByRole("dialog"), name).click();
  await page.getByRole("dialog").waitFor({ state: "detached" });
}

/** Does something that makes the browser ask, gives the answer, and returns the question's type. */
export async function answer(page, yes, provoke) {
  const [type] = await Promise.all([page.waitForEvent("dialog").then(async question => {
    await (yes ? question.accept() : question.dismiss());
    return question.type();
  }), provoke()]);
  return type;
}

export async function signIn(page, token) {
  await page.getByLabel("Token").fill(token);
  await page.keyboard.press("Enter");
}

const LOOKS = {
  light: { colorScheme: "light", width: 1280 },
  dark: { colorScheme: "dark", width: 1280 },
  phone: { colorScheme: "dark", width: 360 },
};

/** Runs axe-core in each look, and checks that the page is no wider than the screen. */
export async function checkAccessibility(page, ...looks) {
  if (!await page.evaluate("'axe' in window")) await page.evaluate(axe.source);
  for (const look of looks) {
    const { colorScheme, width } = LOOKS[look];
    await page.emulateMedia({ colorScheme });
    await page.setViewportSize({ width, height: 720 });
    const violations = await page.evaluate(async () =>
      (await axe.run({ resultTypes: ["violations"], preload: false })).violations.map(one =>
        `${one.id}: ${one.nodes[0].html.slice(0, 200)} ${one.nodes[0].failureSummary}`));
    assert.deepEqual(violations, [], look);
    assert.equal(await page.evaluate("document.documentElement.scrollWidth"), width, look);
  }
  await page.setViewportSize({ width: 1280, height: 720 });
}
