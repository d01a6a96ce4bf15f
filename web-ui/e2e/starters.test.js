/** Deploys every starter from the dashboard, sends its event, and checks its first answer. */
import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { createServer } from "node:http";
import { after, before, test } from "node:test";
import { launch } from "./support/browser.js";
import { Cluster, until } from "./support/cluster.js";
import { addTenant, editorOf, rewrite, withPage } from "./support/customer.js";
import { press } from "./support/user.js";

const ANSWERS = {
  totals: { item: "tea", total: 2 },
  window: { page: "/pricing", views: 1 },
  silence: { device: "pump-1", alert: "silent" },
  webhook: { verified: { action: "paid" } },
  api: { customer: "ada", city: "Paris" },
};

const STARTERS = readdirSync(new URL("../src/pages/start/code", import.meta.url));

let cluster;
let browser;
let api;

before(async () => {
  api = createServer((request, response) => {
    response.statusCode = request.url === "/customers/ada" ? 200 : 404;
    // Otherwise Node.js closes the idle connection after five seconds, perhaps just as the next starter uses it.
    response.setHeader("connection", "close");
    response.end(JSON.stringify(ANSWERS.api));
  });
  await new Promise((done) => api.listen(0, "127.0.0.1", done));

  [cluster, browser] = await Promise.all([Cluster.startHosted(STARTERS.length), launch()]);
  await Promise.all(["python", "javascript"].map((language) => cluster.installRuntime(language)));
});

after(async () => {
  api?.close().closeAllConnections();
  await browser?.close();
  await cluster?.stop();
});

/** Returns the name of the new deployment. */
async function deployAndSend(page, starter, origin) {
  await page.goto(`${cluster.url}#/starter/${starter}`);
  const name = await page.getByLabel("Name", { exact: true }).inputValue();
  if (starter.startsWith("api.")) await rewrite(editorOf(page), "https://api.example.com", origin);
  await press(page, "Deploy");

  if (starter.startsWith("webhook.")) {
    // The job must drop this request, so the first answer is still that to the signed one.
    await page.getByLabel("Header x-signature").waitFor();
    await cluster.as("acme").answer(`/streams/${name}-in`, { method: "POST", body: '{"action": "forged"}', headers: { "x-signature": "0".repeat(64) } });
  }

  await press(page, "Send");
  await page.getByText(/^Stored as record/).waitFor();
  return name;
}

test("every starter answers its event, each with streams of its own", async () => {
  const origin = `http://127.0.0.1:${api.address().port}`;
  const token = await addTenant(cluster, "acme");
  await cluster.request("PUT", "/tenants/acme/grants", { http: [`private:${origin}`] });
  const names = new Map();

  await withPage(browser, cluster.url, token, async (page) => {
    const links = page.getByRole("list", { name: "Starters" }).getByRole("link");
    await links.first().waitFor();
    const offered = await links.evaluateAll((all) => all.map(({ hash }) => hash.split("/").at(-1)));
    assert.deepEqual(offered.toSorted(), STARTERS.toSorted());

    for (const starter of offered) names.set(starter, await deployAndSend(page, starter, origin));
  });

  // The answers are read last, so that the starters' windows and timers run at the same time.
  const acme = cluster.as("acme");
  assert.equal(new Set(names.values()).size, STARTERS.length);
  for (const [starter, name] of names) {
    await until(`${starter} has answered`, async () => (await acme.get("/streams")).streams.some((stream) => stream.name === `${name}-out` && stream.next > 0));
    assert.deepEqual(await acme.get(`/streams/${name}-out?limit=1`), ANSWERS[starter.split(".")[0]], starter);
  }
});
