/** Tests writing, testing, deploying, repairing and rolling back code in the browser. Each test has its own tenant. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { after, before, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";
import { launch, WANTS_PICTURES } from "./support/browser.js";
import { COPY_PROGRAM } from "./support/bundle.js";
import { Cluster, until } from "./support/cluster.js";
import { addTenant, editorOf, MARKUP, outputRecord, rewrite, textOf, withPage } from "./support/customer.js";
import { closeMessages, confirm, follow, go, inspect, picture, press, row, signIn } from "./support/user.js";

const WIRING = ["--from", "stream:in", "--to", "stream:out"];

/** It fails on an order without an item. */
const SHOUT = `// ${MARKUP}
export default function (order) {
  return order.item.toUpperCase();
}
`;

let cluster;
let browser;

before(async () => {
  [cluster, browser] = await Promise.all([Cluster.startHosted(6), launch()]);
  await cluster.installRuntime("javascript");
});

after(async () => {
  await browser?.close();
  await cluster?.stop();
});

/** Deploys through the REST API. A field of three values is a file with its name. */
function deploy(tenant, name, fields) {
  const form = new FormData();
  for (const [field, content, ...fileName] of fields) form.append(field, new Blob([content]), ...fileName);
  return cluster.as(tenant).answer(`/deployments/${name}`, { method: "POST", body: form });
}

function deployScript(tenant, source, ...fields) {
  return deploy(tenant, "shout", [["code", source, "app.js"], ...WIRING.map((arg) => ["arg", arg]), ...fields]);
}

function visit(token, route, act) {
  return withPage(browser, cluster.url, token, async (page) => {
    await page.goto(`${cluster.url}#/${route}`);
    await act(page);
  });
}

async function sendEvent(page, event) {
  await page.getByLabel("Event", { exact: true }).fill(event);
  await press(page, "Send");
}

/** Gives the charts of the manual's picture something to show. */
async function sendOrdersForAMinute(tenant, stream) {
  const items = ["tea", "flour", "oats", "rye", "honey", "barley", "salt"];
  for (let second = 0; second < 60; second += 1) {
    const length = Math.round(20 + second / 3 + 8 * Math.sin(second / 5));
    const orders = Array.from({ length }, (_, at) => `{"item": "${items[at % items.length]}", "amount": ${(at + second) % 5 + 1}}`);
    await cluster.as(tenant).answer(`/streams/${stream}`, { method: "POST", body: orders.join("\n") });
    await sleep(1_000);
  }
}

test("three clicks lead from an empty account to the first answer", async () => {
  const token = await addTenant(cluster, "acme");
  await withPage(browser, cluster.url, token, async (page) => {
    await page.getByTestId("first-steps").waitFor();
    await inspect(page, "first-steps");
    await picture(page, "first-steps", ".stats");
    const loaded = await page.evaluate(() => performance.getEntriesByType("resource").map(({ name }) => name));
    assert.deepEqual(loaded.filter((url) => url.includes("CodeEditor")), []);

    await follow(page, "Total by key in TypeScript");
    await editorOf(page).waitFor();
    await inspect(page, "starter");
    await press(page, "Deploy");
    await press(page, "Send");
    await outputRecord(page, '{"item":"tea","total":2}').waitFor();

    await page.getByLabel("Event", { exact: true }).fill(`{"item": "baker's yeast", "amount": 5}`);
    await promisify(execFile)("sh", ["-c", await page.getByTestId("curl").textContent()], { env: { PATH: process.env.PATH, TOKEN: token } });
    await outputRecord(page, `{"item":"baker's yeast","total":5}`).waitFor();
    await page.getByTestId("condition").getByText("Healthy").waitFor();
    await closeMessages(page);
    await inspect(page, "deployment");

    await page.getByLabel("Event", { exact: true }).fill('{"item": "tea", "amount": 2}');
    if (WANTS_PICTURES) await sendOrdersForAMinute("acme", "totals-in");
    await picture(page, "deployment", ".traffic");
  });
});

test("a crashing job is repaired on its failing record, and then looks healthy", async () => {
  const token = await addTenant(cluster, "bakery");
  const { jobId: failingJob } = await deployScript("bakery", SHOUT);
  const poison = JSON.stringify({ name: MARKUP });

  await visit(token, "deployment/shout", async (page) => {
    await sendEvent(page, poison);
    await page.getByRole("link", { name: "Inspect the record" }).waitFor();
    await inspect(page, "deployment-failing");

    await follow(page, "Fix the code");
    const editor = editorOf(page);
    await page.getByText("The record on which the job fails.").waitFor();
    assert.equal(await page.getByLabel("Sample input").inputValue(), poison);
    await press(page, "Test");
    assert.match(await page.getByRole("region", { name: "Test" }).locator(".traceback").innerText(), /^ +at .*app\.js:3:\d+\)?\n/);
    await page.locator(".mistaken").getByText("toUpperCase").waitFor();
    await inspect(page, "editor-failing");

    await rewrite(editor, "order.item", "(order.item ?? order.name)");
    await press(page, "Preview");
    await page.getByText("The new version gets past the failure.").waitFor();
    await inspect(page, "editor-preview");

    await press(page, "Deploy");
    await outputRecord(page, JSON.stringify(MARKUP.toUpperCase())).waitFor();
    await page.getByTestId("condition").getByText("Healthy").waitFor();
    await page.getByText("None in version 2").waitFor();
    assert.equal(await page.locator("main .tone-bad:visible, main .tone-warn:visible, main img").count(), 0);

    await page.goto(`${cluster.url}#/job/${failingJob}`);
    await page.locator('[data-testid="job-state"][data-state="ENDED"]').waitFor();

    await go(page, "Overview");
    await page.getByTestId("jobs-completed").getByText("ENDED", { exact: true }).waitFor();
    await page.getByTestId("failures").getByText("No failures").waitFor();
    await page.getByTestId("stat-failed").getByText("0", { exact: true }).waitFor();
  });
});

test("a version shows its code and its changes, and a rollback shows them in reverse", async () => {
  const token = await addTenant(cluster, "hooli");
  await deployScript("hooli", SHOUT);
  await deployScript("hooli", SHOUT.replace("toUpperCase", "toLowerCase"), ["env", `NOTE=${MARKUP}`]);
  const [upper, lower] = ["Upper", "Lower"].map((name) => `  return order.item.to${name}Case();`);
  const changes = async (page) => {
    await page.getByTestId("difference").getByText("app.js").waitFor();
    return await page.getByTestId("difference").locator("del, ins").allTextContents();
  };

  await visit(token, "deployment/shout", async (page) => {
    await follow(page, "Version 2");
    assert.equal(await textOf(editorOf(page)), SHOUT.replace(upper, lower));
    assert.deepEqual(await changes(page), [`- ${upper}`, `+ ${lower}`, `+ variable NOTE=${MARKUP}`]);
    await inspect(page, "version");

    await follow(page, "shout");
    await press(page, "Roll back");
    assert.deepEqual(await changes(page), [`- ${lower}`, `+ ${upper}`, `- variable NOTE=${MARKUP}`]);
    await inspect(page, "rollback");
    await confirm(page, "Roll back");
    await row(page, "Versions", "CURRENT", "Rollback to version 1").waitFor();
    await sendEvent(page, '{"item": "Tea"}');
    await outputRecord(page, '"TEA"').waitFor();
  });

  const { token: viewer } = await cluster.as("hooli").request("POST", "/tokens", { role: "viewer" });
  await visit(viewer, "deployment/shout/version/2", (page) => page.getByText("The code is hidden").waitFor());
  const refused = await fetch(`${cluster.url}v1/deployments/shout/versions/2/code`, { headers: { authorization: `Bearer ${viewer}` } });
  assert.equal(refused.status, 403);
});

test("an interpreter's script is edited alone, and nothing else changes", async () => {
  const token = await addTenant(cluster, "initech");
  const args = [...WIRING, "--", "-e", "-- a comment\r\nprint(1)\n", ""];
  await deploy("initech", "lua", [
    ["code", COPY_PROGRAM, "lua.wasm"], ["file", "local a = 1\r\nprint(a)\r\n", "main.lua"], ["file", Buffer.from([0xff, 0]), "model.bin"],
    ...args.map((arg) => ["arg", arg]), ["env", "PEM=a\r\nb\n"], ["option", "pipeline.max-future-timestamp= 10 min"],
  ]);
  const get = (path) => cluster.as("initech").get(`/deployments/lua/versions/${path}`);

  await visit(token, "deployment/lua/edit", async (page) => {
    await editorOf(page).press("Control+End");
    await page.keyboard.type("done()");
    await page.getByLabel("Arguments").press("Control+Home");
    await page.keyboard.type("--batch-size 10 ");
    await press(page, "Deploy");
    await row(page, "Versions", "Version 2", "CURRENT").waitFor();
  });

  const [first, second, oldCode, newCode] = await Promise.all(["1", "2", "1/code", "2/code"].map(get));
  assert.deepEqual([second.args, second.env, second.options], [["--batch-size", "10", ...args], first.env, first.options]);
  assert.equal(newCode.files[0].text, "local a = 1\r\nprint(a)\r\ndone()");
  assert.deepEqual([newCode.compiledDigest, newCode.files[1]], [oldCode.compiledDigest, oldCode.files[1]]);
});

test("a draft survives a reload, belongs to its tenant, and is deleted at sign-out in every tab", async () => {
  const [token, otherToken] = [await addTenant(cluster, "umbrella"), await addTenant(cluster, "globex")];
  const hasDraft = async (page) => (await textOf(editorOf(page))).includes("my draft");

  await visit(token, "starter/totals.sql", async (page) => {
    await editorOf(page).fill("-- my draft");
    await page.getByText("Your draft is kept").waitFor();
    await page.reload();
    assert.equal(await hasDraft(page), true);

    // The session ends without a sign-out, and another tenant's user takes the tab.
    await page.context().clearCookies();
    await page.reload();
    await signIn(page, otherToken);
    assert.equal(await hasDraft(page), false);

    const second = await page.context().newPage();
    await second.goto(page.url());
    await editorOf(second).fill("-- my draft");
    await second.getByText("Your draft is kept").waitFor();
    await press(page, "Sign out");
    for (const tab of [page, second]) {
      await until("the tab has been loaded again", () => !tab.url().includes("starter"));
      await tab.getByRole("heading", { name: "Sign in" }).waitFor();
      assert.equal(await tab.evaluate(() => sessionStorage.length), 0);
    }
  });
});

test("a page deploys nothing after another tab has signed in for another tenant", async () => {
  const [token, otherToken] = [await addTenant(cluster, "wayne"), await addTenant(cluster, "stark")];

  await visit(token, "starter/totals.sql", async (page) => {
    await editorOf(page).waitFor();
    await page.evaluate((body) => fetch("v1/session", { method: "POST", headers: { "content-type": "application/json" }, body }), JSON.stringify({ token: otherToken }));
    await press(page, "Deploy");

    await page.getByRole("alert").first().waitFor();
    assert.deepEqual((await cluster.as("stark").request("GET", "/deployments")).deployments, []);

    await page.evaluate(() => dispatchEvent(new Event("focus")));
    await page.getByTestId("account").getByText("stark").waitFor();
  });
});
