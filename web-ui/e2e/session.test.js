/** Tests a cluster that requires tokens: signing in with a token or through a provider, and a revoked token. */
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { launch, open } from "./support/browser.js";
import { ADMIN, Cluster } from "./support/cluster.js";
import { startProvider } from "./support/provider.js";
import { startProxy } from "./support/proxy.js";
import { follow, inspect, press, row, signIn } from "./support/user.js";

const SINGLE_SIGN_ON = "Continue with single sign-on";

let provider;
let cluster;
let browser;
let proxy;

before(async () => {
  provider = await startProvider();
  [cluster, browser] = await Promise.all([Cluster.startHosted(2, provider.options), launch()]);
  proxy = await startProxy(cluster);
  provider.register(proxy.url);
  await cluster.request("POST", "/tenants", { name: "acme" });
});

after(async () => {
  provider?.stop();
  await browser?.close();
  await proxy?.stop();
  await cluster?.stop();
});

test("a browser signs in with a token, and out again", async () => {
  const page = await open(browser, cluster.url);
  await page.getByRole("button", { name: SINGLE_SIGN_ON }).waitFor();
  await inspect(page, "sign-in");
  await signIn(page, "mrt_wrong");
  await page.getByText("unknown, expired or revoked").waitFor();
  await signIn(page, ADMIN);
  await page.getByTestId("stat-all-jobs").waitFor();
  assert.equal(await page.getByRole("combobox", { name: "Tenant" }).inputValue(), "default");
  await page.getByRole("button", { name: "Sign out" }).click();
  await page.getByRole("heading", { name: "Sign in" }).waitFor();
  assert.deepEqual(page.faults, []);
});

test("a viewer is shown jobs and no ways to change them, until the token is revoked", async () => {
  const { token, id } = await cluster.request("POST", "/tokens", { role: "viewer" });
  const page = await open(browser, cluster.url);
  await signIn(page, token);
  await page.getByText("No job is running").waitFor();
  assert.equal(await page.getByRole("link", { name: "Submit" }).count(), 0);
  await cluster.request("DELETE", `/tokens/${id}`);
  await page.getByRole("heading", { name: "Sign in" }).waitFor();
});

test("a browser signs in through the provider, and is back on the page that it asked for", async () => {
  const wanted = `${proxy.url}#/account/tokens`;
  const page = await open(browser, wanted, { proxied: true });
  const signInAs = async (user) => {
    await page.context().clearCookies();
    await press(page, SINGLE_SIGN_ON);
    await follow(page, user);
  };
  await signInAs("nobody");
  await page.getByRole("alert").getByText("refused the sign-in: <b>No</b> such user").waitFor();
  await signInAs("bob");
  await page.getByRole("alert").getByText(/role/).waitFor();
  await signInAs("ada");
  await row(page, "Tokens", "user ada").waitFor();
  assert.match(await page.getByTestId("account").textContent(), /acme · developer/);
  assert.deepEqual([page.url(), page.faults], [wanted, []]);
});

test("an answer of the provider that this tab has not asked for is refused", async () => {
  const page = await open(browser, proxy.url, { proxied: true });
  page.on("request", (request) => request.url().endsWith("/session/code") && page.faults.push("the code was sent"));
  await press(page, SINGLE_SIGN_ON);
  await page.getByRole("link", { name: "ada" }).waitFor();
  await page.goto(`${proxy.url}?code=planted&state=another`);
  await page.getByRole("alert").getByText("not started in this tab").waitFor();
  assert.deepEqual([page.url(), page.faults], [proxy.url, []]);
});
