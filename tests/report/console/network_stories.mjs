// The console of a node that speaks TLS, and whose links with its peers can be cut. The stories run
// in this order, since the second turns access control on.
import assert from "node:assert/strict";
import { after, test } from "node:test";
import {
  NODES, button, call, closeBrowser, newContext, open, put, see, signIn, story, valueIs,
} from "./support.mjs";

const ada = `${process.env.CAIRN_CERTIFICATES}/ada`;
const withCertificate = await newContext({
  clientCertificates: [{ origin: NODES[0].url, certPath: `${ada}.pem`, keyPath: `${ada}.key` }],
});

after(closeBrowser);

// console_test.py runs the relay that carries the links.
const cut = () => process.kill(process.ppid, "SIGUSR1");
const heal = () => process.kill(process.ppid, "SIGUSR2");

let admin;

test("a node that is cut off warns of its old value, and then catches up", story(async page => {
  await put("cut/key", "before");
  await open(page, "keys?key=cut/key");
  await see(page, "Live");
  await valueIs(page, "before");
  cut();
  try {
    await see(page, "May be out of date");
    await call("PUT", "kv/cut/key", "meanwhile", undefined, NODES[1]);
    await call("PUT", "kv/cut/key", "present", undefined, NODES[2]);
    await valueIs(page, "before");
    await see(page, "May be out of date");
  } finally {
    heal();
  }
  await valueIs(page, "present");
}));

test("over TLS a browser without a certificate signs in with a token", story(async page => {
  await put("safe/key", "guarded");
  admin = (await call("POST", "auth/init")).token;
  await open(page, "keys?key=safe/key");
  await signIn(page, admin);
  await valueIs(page, "guarded");
  await see(page, "Live");
  await button(page, "Sign out").click();
  await page.getByLabel("Token").waitFor();
}));

test("a certificate signs its user in, with only her rights", story(async page => {
  await call("PUT", "auth/roles/ada", { grants: [{ prefix: "safe/", rights: ["read"] }] }, admin);
  await call("PUT", "auth/users/ada", { roles: ["ada"] }, admin);
  await open(page, "keys?key=safe/key");
  await see(page.locator(".user"), "ada");
  await valueIs(page, "guarded");
  await see(page, "Read only");
  await see(page, "Live");
  assert.equal(await button(page, "Sign out").count(), 0); // There is no token to forget.
}, undefined, withCertificate));
