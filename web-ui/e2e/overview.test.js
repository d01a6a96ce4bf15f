/** Tests the first page of a hosted cluster, as a customer and as the operator see it. The tests share two tenants. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:net";
import { after, before, test } from "node:test";
import { launch } from "./support/browser.js";
import { COPY_PROGRAM, ECHO_PROGRAM, FAILING_PROGRAM } from "./support/bundle.js";
import { ADMIN, Cluster, until } from "./support/cluster.js";
import { addTenant, withPage } from "./support/customer.js";
import { follow, go, inspect, row } from "./support/user.js";

const WIRING = ["--from", "stream:in", "--to", "stream:out"];

let cluster;
let browser;
let shopToken;

async function deploy(tenant, name, program, args = []) {
  const form = new FormData();
  form.append("code", new Blob([program]), `${name}.wasm`);
  for (const arg of [...WIRING, ...args]) form.append("arg", arg);
  await cluster.as(tenant).answer(`/deployments/${name}`, { method: "POST", body: form });
}

function append(tenant, body) {
  return cluster.as(tenant).answer("/streams/in", { method: "POST", body });
}

async function unusedAddress() {
  const server = createServer().listen(0, "127.0.0.1");
  await once(server, "listening");
  const { port } = server.address();
  await once(server.close(), "close");
  return `127.0.0.1:${port}`;
}

before(async () => {
  [cluster, browser] = await Promise.all([Cluster.startHosted(4), launch()]);
  shopToken = await addTenant(cluster, "shop");
  await addTenant(cluster, "kiosk");
  await cluster.request("PATCH", "/tenants/shop/quotas", { slots: 1, jobs: 5, "stream-bytes": 2 ** 20 });

  await Promise.all([deploy("shop", "orders", COPY_PROGRAM), deploy("kiosk", "till", FAILING_PROGRAM)]);
  await Promise.all([append("shop", "tea\nmilk\njam"), append("kiosk", "tea")]);
});

after(async () => {
  await browser?.close();
  await cluster?.stop();
});

test("a customer sees its own deployments, quotas and usage, and nothing of the cluster", async () => {
  await withPage(browser, cluster.url, shopToken, async (page) => {
    await row(page, "Your deployments", "orders", "RUNNING").waitFor();
    await page.getByTestId("stat-slots").getByText("1 of 1").waitFor();
    await page.getByTestId("usage").getByText("1 of 1, quota reached").waitFor();
    await page.getByRole("img", { name: "Records read by day: 3 in 30 days" }).waitFor();

    assert.doesNotMatch(await page.locator("main").innerText(), /kiosk|till|of 4|slots free|TaskManager/);
    await inspect(page, "overview-customer");
  });
});

test("the upload of a paused deployment is marked, and its log has no colour codes", async () => {
  const token = await addTenant(cluster, "paint");
  await deploy("paint", "brush", COPY_PROGRAM);
  await deploy("paint", "brush", ECHO_PROGRAM, ["--", "dry"]);
  await cluster.as("paint").request("POST", "/deployments/brush/pause");

  await withPage(browser, cluster.url, token, async (page) => {
    await go(page, "Submit");
    const bundles = page.getByRole("list", { name: "Bundles" }).getByRole("listitem");
    await bundles.first().getByText("Needed by the deployment brush").waitFor();
    assert.doesNotMatch(await bundles.nth(1).innerText(), /Needed|Used/);

    // None of the small test programs writes to its log.
    await page.route("**/deployments/brush/logs*", async (route) => {
      const answer = await (await route.fetch()).json();
      await route.fulfill({ json: { ...answer, log: "\x1b[1;32mwet\x1b[0m paint" } });
    });
    await page.goto(`${cluster.url}#/deployment/brush`);
    await page.getByTestId("log").getByText("wet paint", { exact: true }).waitFor();
    await page.unrouteAll({ behavior: "ignoreErrors" });
  });
});

test("the operator sees the unhealthy deployments, the heaviest tenants and a machine that nobody reaches", async () => {
  cluster.options.push("--listen", await unusedAddress(), "--advertise", await unusedAddress());
  await cluster.addTaskManager();
  await until("a deployment is unhealthy", async () => (await cluster.get("/cluster/summary")).unhealthy.length > 0);

  await withPage(browser, cluster.url, ADMIN, async (page) => {
    await row(page, "Unhealthy deployments", "kiosk / till", "exited with status 2").waitFor();
    await row(page, "Heaviest tenants", "shop").waitFor();
    await page.getByTestId("machines").getByText("1 BROKEN LINK").waitFor();
    assert.equal(await row(page, "Unhealthy deployments", "orders").count(), 0);
    assert.equal(await page.getByText("No job is running").count(), 0);
    await inspect(page, "overview-operator");

    await go(page, "TaskManagers");
    await page.getByText("It cannot send records to").waitFor();
    await inspect(page, "taskmanagers-unhealthy");

    await go(page, "Overview");
    await follow(page.getByRole("table", { name: "Unhealthy deployments" }), "kiosk / till");
    await page.getByRole("heading", { name: "till", level: 1 }).waitFor();
  });

  // The failed job stays in the history, but its name is gone.
  await cluster.as("kiosk").request("DELETE", "/deployments/till");
  await until("no deployment is unhealthy", async () => (await cluster.get("/cluster/summary")).unhealthy.length === 0);
});
