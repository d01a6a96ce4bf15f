/**
 * Tests a hosted cluster as its customers and its operator use it: behind nginx with its defaults, below a path prefix.
 * Each test has its own tenant. A customer has only the URL and a token.
 */
import assert from "node:assert/strict";
import { createHmac } from "node:crypto";
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import { after, before, test } from "node:test";
import { drop, launch, screenshot } from "./support/browser.js";
import { COPY_PROGRAM, ECHO_PROGRAM, FAILING_PROGRAM, nativeBundle } from "./support/bundle.js";
import { ADMIN, Cluster, until } from "./support/cluster.js";
import { addTenant, editorOf, MARKUP, outputRecord, textOf, withPage } from "./support/customer.js";
import { startProxy } from "./support/proxy.js";
import { closeMessages, confirm, download, entries, follow, go, inspect, picture, press, record, row, send, upload } from "./support/user.js";

let cluster;
let browser;
let proxy;

before(async () => {
  [cluster, browser] = await Promise.all([Cluster.startHosted(4, ["-D", `security.secrets.key=${"5a".repeat(32)}`]), launch()]);
  proxy = await startProxy(cluster);
});

after(async () => {
  await browser?.close();
  await proxy?.stop();
  await cluster?.stop();
});

const customer = (name, role) => addTenant(cluster, name, role);
const signedIn = (token, act) => withPage(browser, proxy.url, token, act, { proxied: true });

function copying(name, source, sink) {
  return nativeBundle(name, { read: `native-source = ${source}`, write: `native-sink = ${sink}` }, [["read", "write"]], { partitioning: "forward" });
}

const stream = (name) => `{ connector = "stream", options = { name = "${name}" } }`;
const COLLECT = '{ connector = "collect" }';

function stateIs(page, state) {
  return page.locator(`[data-testid="job-state"][data-state="${state}"]`).waitFor();
}

async function submit(page, bundle, name) {
  await go(page, "Submit");
  await drop(page, page.getByTestId("drop-zone"), bundle, name);
  await press(page, "Run the job");
}

async function post(page, lines) {
  await page.getByLabel("Records to post").fill(lines.join("\n"));
  await press(page, "Post");
}

/** Runs the example query of the first page, and returns its script. */
async function runExample(page) {
  await follow(page, "run an example query");
  const script = await textOf(editorOf(page, "Statements"));
  await press(page, "Run");
  await follow(page, "Open the job");
  await stateIs(page, "RUNNING");
  return script;
}

test("a customer runs the example, posts to it, and goes on from a savepoint that was away", async () => {
  await signedIn(await customer("acme"), async (page) => {
    assert.deepEqual(await entries(page), ["Overview", "Deployments", "SQL", "Submit", "Tables", "Streams", "Files", "Savepoints", "Account"]);
    const script = await runExample(page);
    await go(page, "Streams");
    await follow(page, "example-in");
    await post(page, ["Hello, Millrace"]);
    await page.getByText("Stored as record 0.").waitFor();
    const orders = ["tea", "flour", "oats", "rye", "honey", "barley", "salt", "yeast"].map((item, at) => JSON.stringify({ order: 1041 + at, item, amount: (at * 7) % 5 + 1 }));
    await post(page, orders);
    await page.getByText("Stored as records 1 to 8.").waitFor();
    await press(page, "Webhook");
    await send(page, "Create the token", { Name: "shop" });
    const hook = await page.getByTestId("webhook-url").textContent();
    await confirm(page, "Done");
    const sent = '{"order":1049,"item":"malt","amount":2}';
    assert.equal((await fetch(hook, { method: "POST", body: sent })).status, 200);
    await record(page, sent).waitFor();
    await press(page, "Retention");
    await confirm(page, "Change the retention", { "Keep records for": "36h" });
    await page.getByTestId("stat-retention").getByText("36 h").waitFor();
    await inspect(page, "stream");
    await picture(page, "stream");

    await go(page, "Streams");
    await follow(page, "example-out");
    await record(page, sent.toUpperCase()).waitFor();
    await go(page, "Overview");
    await follow(page.getByTestId("jobs-running"), "first-steps");
    await press(page, "Stop");
    await confirm(page, "Stop the job");
    await stateIs(page, "FINISHED");
    await go(page, "Savepoints");
    const archive = await download(page, page.getByRole("link", { name: /^Download / }));
    await closeMessages(page);
    await inspect(page, "savepoints");
    await page.getByRole("button", { name: /^Delete / }).click();
    await confirm(page, "Delete the savepoint");
    await page.getByText("No savepoints yet").waitFor();
    await upload(page, "Upload a savepoint", "state.zip", archive);
    await page.getByRole("link", { name: /^Start a job from / }).click();
    await follow(page, "start a script in SQL");
    await page.getByLabel("Statements").fill(script);
    await press(page, "Run");
    await follow(page, "Open the job");
    await stateIs(page, "RUNNING");
    await fetch(hook, { method: "POST", body: "after the savepoint" });
    await go(page, "Streams");
    await follow(page, "example-out");
    await record(page, "AFTER THE SAVEPOINT").waitFor();
    assert.deepEqual(await page.getByTestId("record").allTextContents(), ["Hello, Millrace", ...orders, sent, "after the savepoint"].map((line) => line.toUpperCase()));

    await until("the records are billed", async () => (await cluster.get("/tenants/acme/usage")).months.some(({ used }) => used.records >= 11));
    await go(page, "Account", "Usage");
    await row(page, "Usage by job", "first-steps").first().waitFor();
    assert.equal(await page.locator(".stat").filter({ hasText: "Records read" }).locator("dd").evaluate((value) => value.firstChild.textContent), "11");
    assert.match(`${await download(page, page.getByRole("link", { name: "Download CSV" }).first())}`, /slot-seconds.*\r?\n.*acme/);
    await picture(page, "usage");
    await inspect(page, "usage");
  });
});

test("a customer queries a stream, mends a mistake, sees rows change, leaves no query running, and keeps a result as a table", async () => {
  await signedIn(await customer("hooli"), async (page) => {
    const hooli = cluster.as("hooli");
    const append = (body) => hooli.answer("/streams/orders", { method: "POST", body });
    const allEnd = () => until("all queries have ended", async () => (await hooli.get("/jobs")).jobs.every(({ status }) => status === "CANCELED"));
    const editor = page.getByLabel("Statements");
    await append(`{"item":"tea","amount":9007199254740992}\n${JSON.stringify({ item: MARKUP })}`);
    await go(page, "Streams");
    await follow(page, "orders");
    await press(page, "Query");
    await press(page, "Run");
    await row(page, "Rows", '{"item":"tea"').waitFor();
    await press(page, "Cancel");
    await allEnd();

    const script = (column) => "CREATE TABLE orders (item STRING, amount BIGINT)\nWITH ('connector' = 'stream', 'stream' = 'orders', 'format' = 'json');\n\n"
      + `SELECT item, SUM(${column}) AS total FROM orders GROUP BY item;`;
    await editor.fill(script("amuont"));
    await press(page, "Explain");
    await page.getByRole("alert").getByText("Line 4, column 18").waitFor();
    assert.equal(await page.locator("mark").textContent(), "amuont");
    await inspect(page, "sql-mistake");

    await editor.fill(script("amount"));
    await editor.press("Control+Enter");
    await row(page, "Rows", "9007199254740992").waitFor();
    await append('{"item":"tea","amount":1}');
    await row(page, "Rows", "9007199254740993").waitFor();
    assert.deepEqual((await page.getByRole("cell").allTextContents()).sort(), ["9007199254740993", MARKUP, "NULL", "tea"]);
    assert.match(await page.getByTestId("sql-plan").textContent(), /orders/);
    await inspect(page, "sql");

    // The script runs again, although the catalog now has another definition of its table.
    await editor.fill(script("amount + 2").replace("BIGINT)", "BIGINT, note STRING)"));
    await press(page, "Run");
    await row(page, "Rows", "9007199254740997").waitFor();

    // The cluster cancels a forgotten query too, but only after a minute.
    await Promise.all([page.waitForRequest((request) => request.method() === "PATCH"), go(page, "Overview")]);
    await allEnd();

    await go(page, "Tables");
    await press(page, "New table");
    await press(page, "Run");
    await follow(page, "All tables");
    await row(page, "Catalog", "Materialized table").getByRole("link", { name: "orders" }).waitFor();
    await follow(page, "sales");
    await row(page, "Rows", "9007199254740993").waitFor();
    await inspect(page, "table");
    await press(page, "Query");
    await editor.fill("SELECT item, total FROM ");
    await editor.pressSequentially("sa");
    await page.getByRole("option", { name: "sales" }).waitFor();
    await editor.press("Tab");
    await press(page, "Run");
    await page.getByLabel("Show a chart").check();
    assert.deepEqual(await page.getByRole("list", { name: "Chart" }).getByRole("listitem").allTextContents(), [`${MARKUP}NULL`, "tea9007199254740993"]);
    await screenshot(page, "sql-chart");
    await page.goBack();

    await append('{"item":"tea","amount":"two"}');
    await append('{"item":"tea","amount":1}');
    await page.getByRole("button", { name: "Skip bad records" }).waitFor();
    await inspect(page, "table-failed");
    await go(page, "Tables");
    await row(page, "Catalog", "FAILED").waitFor();
    await screenshot(page, "tables-failed");
    await follow(page, "sales");
    await press(page, "Skip bad records");
    await row(page, "Rows", "9007199254740994").waitFor();

    await press(page, "Drop");
    await confirm(page, "Drop it");
    await until("the table's job has ended", async () => (await hooli.get("/overview"))["jobs-running"] === 0);
  });
});

test("a customer stores a secret and a file, sees a job's results, and gets an alert", async (context) => {
  const alerts = [];
  const receiver = createServer(async (request, response) => {
    alerts.push({ headers: request.headers, body: await text(request) });
    response.end();
  });
  await new Promise((done) => receiver.listen(0, "127.0.0.1", done));
  context.after(() => receiver.close().closeAllConnections());
  const origin = `http://127.0.0.1:${receiver.address().port}`;
  const token = await customer("bakery");
  await cluster.request("PUT", "/tenants/bakery/grants", { http: [`private:${origin}`] });

  await signedIn(token, async (page) => {
    await go(page, "Account", "Secrets");
    await press(page, "New secret");
    await confirm(page, "Store the secret", { Name: "alerts", Value: "open sesame" });
    await row(page, "Secrets", "${secret:alerts}").waitFor();
    await go(page, "Account", "Alerts");
    await press(page, "Set a webhook");
    await send(page, "Save the webhook", { URL: `${origin.replace("http:", "https:")}/not-granted`, Secret: { value: "alerts" } });
    await page.getByRole("dialog").getByRole("alert").waitFor();
    await inspect(page, "dialog-refused");
    await confirm(page, "Save the webhook", { URL: `${origin}/hook` });
    await press(page, "Send a test");
    const { headers, body } = await until("the alert arrives", () => alerts[0]);
    const signature = createHmac("sha256", "open sesame").update(`${headers["webhook-id"]}.${headers["webhook-timestamp"]}.${body}`).digest("base64");
    assert.equal(headers["webhook-signature"], `v1,${signature}`);

    await go(page, "Files");
    await press(page, "New directory");
    await confirm(page, "Open the directory", { Name: "in" });
    await upload(page, "Upload files", "large.bin", Buffer.alloc(1_100_000));
    await page.getByRole("alert").filter({ hasText: "client_max_body_size" }).waitFor();
    await upload(page, "Upload files", "book.txt", "a draft\n");
    await row(page, "Files", "files://in/book.txt", "8 B").waitFor();
    await upload(page, "Upload files", "book.txt", "one\ntwo\n=1+1\n");
    await confirm(page, "Replace");
    await row(page, "Files", "13 B").waitFor();
    assert.equal(`${await download(page, page.getByRole("link", { name: "book.txt" }))}`, "one\ntwo\n=1+1\n");

    await closeMessages(page);
    await submit(page, copying("reader", '{ connector = "file", options = { paths = ["files://in/book.txt"] } }', COLLECT), "reader.mrb");
    await stateIs(page, "FINISHED");
    await page.getByRole("tab", { name: "Results" }).click();
    await record(page, "=1+1").waitFor();
    assert.equal(`${await download(page, page.getByRole("button", { name: "Download" }))}`, "one\ntwo\n=1+1\n");

    await go(page, "Files");
    await closeMessages(page);
    await press(page, "Delete in");
    await confirm(page, "Delete the directory");
    await page.getByText("No files here").waitFor();
    await go(page, "Submit");
    await page.getByRole("button", { name: /^reader\.mrb/ }).click();
    await press(page, "Run the job");
    await stateIs(page, "FAILED");
    await until("the failure is posted", () => alerts.some((alert) => JSON.parse(alert.body).type === "job.failed"));
    await go(page, "Account", "Alerts");
    await row(page, "Alerts", "job.failed", "reader", "DELIVERED").waitFor();
    await closeMessages(page);
    await inspect(page, "alerts");
  });
});

test("a customer uploads a WASI program and connects it to two streams", async () => {
  await signedIn(await customer("wasi"), async (page) => {
    const tenant = cluster.as("wasi");
    await tenant.answer("/streams/lines", { method: "POST", body: "copied\n" });

    await go(page, "Submit");
    await drop(page, page.getByTestId("drop-zone"), COPY_PROGRAM, "copy.wasm");
    await page.getByLabel("From", { exact: true }).fill("stream:lines");
    await page.getByLabel("To", { exact: true }).fill("stream:copies");
    await page.getByLabel("Arguments").fill("--batch-size 1 -- ignored");
    await press(page, "Add a variable");
    await page.getByLabel("Name of variable 1").fill("REGION");
    await page.getByLabel("Value of variable 1").fill("far north");
    await screenshot(page, "submit-program");
    await press(page, "Run the job");
    await stateIs(page, "RUNNING");
    await page.getByRole("tab", { name: "Configuration" }).click();
    await page.getByText("far north").waitFor();

    await go(page, "Streams");
    await follow(page, "copies");
    await record(page, "copied").waitFor();
    const { jobs } = await tenant.get("/jobs");
    await tenant.cancel(jobs[0].id);
  });
});

const WIRING = "--from stream:in --to stream:out";

async function chooseProgram(page, field, name, buffer) {
  const [chooser] = await Promise.all([page.waitForEvent("filechooser"), page.getByRole("dialog").getByLabel(field, { exact: true }).click()]);
  await chooser.setFiles({ name, mimeType: "application/wasm", buffer });
}

test("a customer repairs a failing deployment, previews a change, and rolls it back", async () => {
  await signedIn(await customer("shop"), async (page) => {
    const append = (body) => cluster.as("shop").answer("/streams/in", { method: "POST", body });

    await go(page, "Deployments");
    await press(page, "New deployment");
    await chooseProgram(page, "Code", "broken.wasm", FAILING_PROGRAM);
    await confirm(page, "Deploy", { Name: "orders", Arguments: WIRING });
    await append("tea");
    await page.getByTestId("last-failure").getByText("exited with status 2").waitFor();
    await closeMessages(page);

    await press(page, "Deploy a fix");
    await chooseProgram(page, "Code", "copy.wasm", COPY_PROGRAM);
    await send(page, "Preview", { "Sample input": "milk" });
    await page.getByText("The new version gets past the failure.").waitFor();
    await inspect(page, "deployment-fix");
    await confirm(page, "Deploy");
    await outputRecord(page, "tea").waitFor();

    await closeMessages(page);
    await press(page, "Preview");
    await chooseProgram(page, "Code", "echo.wasm", ECHO_PROGRAM);
    await send(page, "Preview", { Arguments: `${WIRING} -- hidden` });
    await page.getByText("+ hidden").waitFor();
    await screenshot(page, "deployment-preview");
    await confirm(page, "Deploy");
    await append("jam");
    await record(page, "hidden").waitFor();

    await row(page, "Versions", "CURRENT", "hidden").waitFor();
    await press(page, "Roll back");
    await confirm(page, "Roll back");
    await row(page, "Versions", "CURRENT", "Rollback to version 2").waitFor();
    await append("oat");
    await outputRecord(page, "oat").waitFor();
    assert.deepEqual(await page.getByRole("list", { name: "Output records" }).getByTestId("record").allTextContents(), ["tea", "hidden", "oat"]);
    await page.getByTestId("stat-lag").getByText(/^0/).waitFor();
    await closeMessages(page);

    await press(page, "Remove");
    await confirm(page, "Remove");
    await page.getByText("No deployments yet").waitFor();
  });
});

test("the operator finds a tenant's failing job on the first page, and repairs it", async () => {
  await customer("kiosk");
  const tenant = cluster.as("kiosk");
  const options = { "pipeline.name": "till" };
  const job = await tenant.run(await tenant.upload(FAILING_PROGRAM, "broken.wasm"), { args: WIRING.split(" "), options });
  await tenant.waitForCheckpoint(job);
  await tenant.answer("/streams/in", { method: "POST", body: "tea" });

  await signedIn(ADMIN, async (page) => {
    const failure = page.getByRole("link", { name: "kiosk / till" }).first();
    await failure.waitFor();
    await screenshot(page, "overview-operator");
    await failure.click();
    await stateIs(page, "RESTARTING");
    await screenshot(page, "job-restarting");

    await press(page, "Repair");
    await chooseProgram(page, "Or upload a file", "copy.wasm", COPY_PROGRAM);
    await confirm(page, "Repair");
    await until("the page shows the new job", () => !page.url().includes(job));
    await go(page, "Streams");
    await follow(page, "out");
    await record(page, "tea").waitFor();
  });
  const { jobs } = await tenant.get("/jobs");
  await tenant.cancel(jobs.find(({ id }) => id !== job).id);
});

test("markup, dots and a leading = stay text, and results are taken only on request", async () => {
  const token = await customer("initech");
  const odd = cluster.as("initech");
  const name = `=cmd|${MARKUP}`;
  const job = await odd.run(await odd.upload(copying("odd", stream("a..b"), COLLECT), "odd.mrb"), { options: { "pipeline.name": name } });
  const lines = [MARKUP, "=SUM(A1)", "../..", "</li><script>alert(1)</script>", "  data: &amp; ü"];
  const results = async (from) => (await odd.get(`/jobs/${job}/results?from=${from}`)).rows;
  await signedIn(token, async (page) => {
    await go(page, "Streams");
    await follow(page, "a..b");
    await post(page, lines);
    await record(page, lines[3]).waitFor();
    assert.deepEqual(await page.getByTestId("record").allTextContents(), lines);

    await until("the job has the rows", async () => (await results(0)).length === lines.length);
    await go(page, "Overview");
    await follow(page, name);
    await page.getByRole("tab", { name: "Results" }).click();
    await record(page, MARKUP).waitFor();
    assert.deepEqual(await results(0), lines);
    await inspect(page, "job-results");
    await press(page, "Next rows");
    await confirm(page, "Drop the rows");
    await assert.rejects(results(0), /rows before 5/);
    await page.reload();
    await page.getByText("The first 5 rows have been fetched").waitFor();

    const [folder, file] = [`=${MARKUP} #?%2e`, "..=a&b #1?.html"];
    await go(page, "Files");
    await press(page, "New directory");
    await confirm(page, "Open the directory", { Name: folder });
    await upload(page, "Upload files", file, MARKUP);
    await page.getByLabel("Show hidden").check();
    await row(page, "Files", `files://${folder}/${file}`).waitFor();
    assert.equal(`${await download(page, page.getByRole("link", { name: file }))}`, MARKUP);
    await closeMessages(page);
    await inspect(page, "files");
    await page.goto(`${proxy.url}#/files/../tokens`);
    await page.getByText('A name cannot be "." or "..".').waitFor();
    await page.goto(`${proxy.url}#/stream/..`);
    await page.getByText("A stream cannot have this name").waitFor();

    await go(page, "Account", "Tokens");
    await press(page, "New token");
    await send(page, "Create the token", { Name: name, Role: { value: "developer" } });
    const made = await page.getByTestId("new-token").textContent();
    await confirm(page, "Done");
    const ask = (method, path, body) => fetch(`${proxy.url}v1${path}`, { method, headers: { authorization: `Bearer ${made}` }, ...body });
    await ask("POST", "/tokens", { body: JSON.stringify({ role: "viewer", name: "child" }) });
    await page.reload();
    await row(page, "Tokens", "child", `token ${name}`).waitFor();
    await inspect(page, "tokens");
    assert.equal(await page.locator("main img, main script").count(), 0);
    await press(page, `Revoke ${name}`);
    await confirm(page, "Revoke the token", { "Also revoke all tokens created from it, directly or indirectly": true });
    await row(page, "Tokens", "child").waitFor({ state: "detached" });
    assert.equal((await ask("GET", "/session")).status, 401);

    await odd.cancel(job);
    await until("the job has usage", async () => (await odd.get("/tenants/initech/usage")).jobs.some(({ jid }) => jid === job));
    await go(page, "Account", "Usage");
    await row(page, "Usage by job", name).waitFor();
    assert.doesNotMatch(`${await download(page, page.getByRole("link", { name: "Download CSV" }).first())}`, /(^|,)"?=/m);
    await go(page, "Streams");
    await follow(page, "a..b");
    await record(page, MARKUP).waitFor();
    await odd.answer("/streams/a..b", { method: "POST", body: `${"many\n".repeat(100_000)}the last` });
    await record(page, "the last").waitFor();
    assert.equal(await page.getByTestId("record").count(), 100);
    await press(page, "Delete");
    await confirm(page, "Delete the stream");
    await page.getByText("No streams yet").waitFor();
  });
});

test("a viewer is offered nothing that the cluster refuses", async () => {
  await signedIn(await customer("umbrella", "viewer"), async (page) => {
    page.on("response", (response) => response.status() === 403 && page.faults.push(`refused: ${response.url()}`));
    assert.deepEqual(await entries(page), ["Overview", "Deployments", "Tables", "Streams", "Files", "Savepoints", "Account"]);
    assert.equal(await page.getByTestId("first-steps").count(), 0);
    const places = [["Deployments", "No deployments yet"], ["Streams", "No streams yet"], ["Files", "No files here"], ["Savepoints", "No savepoints yet"],
      ["Account", "Ask an admin", "Quotas"], ["Account", "No secrets yet", "Secrets"], ["Account", "No alerts", "Alerts"]];
    for (const [name, words, tab] of places) {
      await go(page, name, tab);
      await page.getByText(words).first().waitFor();
      assert.deepEqual(await page.locator("main").getByRole("button", { disabled: false }).allTextContents(), [], name);
    }
    await page.goto(`${proxy.url}#/files?tenant=default`);
    await follow(page, "Go to your own tenant");
    await page.getByText("No job is running").waitFor();
  });
});

test("the operator adds a tenant, limits it, sees its job, suspends it and purges it", async () => {
  await signedIn(ADMIN, async (page) => {
    await go(page, "Tenants");
    await press(page, "New tenant");
    await confirm(page, "Add the tenant", { Name: "globex" });
    await follow(page, "0 limits of globex");
    for (const [quota, limit] of [["jobs", "1"], ["stream-bytes", "1.5 gb"]]) {
      await press(page, `Change ${quota}`);
      await confirm(page, "Change the quota", { Limit: limit });
    }
    await press(page, "Change the grants");
    await confirm(page, "Save the grants", { "HTTP origins": "https://api.example.com", "Kafka brokers": "*.kafka.example.com:9092" });
    await page.getByText("*.kafka.example.com:9092").waitFor();
    const { quotas } = (await cluster.get("/tenants")).tenants.find(({ name }) => name === "globex");
    assert.deepEqual(quotas, { jobs: 1, "stream-bytes": 3 * 2 ** 29 });

    // Requests, events and downloads all have to name the tenant.
    await go(page, "Overview");
    await runExample(page);
    await go(page, "Streams");
    await follow(page, "example-in");
    await post(page, ["for globex"]);
    await page.getByText("Stored as record 0.").waitFor();
    await go(page, "Streams");
    await follow(page, "example-out");
    await record(page, "FOR GLOBEX").waitFor();
    await go(page, "Files");
    await upload(page, "Upload files", "own.txt", "of globex");
    assert.equal(`${await download(page, page.getByRole("link", { name: "own.txt" }))}`, "of globex");
    await go(page, "Account", "Quotas");
    await row(page, "Quotas", "jobs", "REACHED").waitFor();
    await closeMessages(page);
    await inspect(page, "quotas");
    await go(page, "Files");
    await Promise.all([page.waitForEvent("load"), page.getByRole("combobox", { name: "Tenant" }).selectOption("default")]);
    await page.getByRole("table", { name: "Files" }).or(page.getByText("No files here")).waitFor();
    assert.equal(await page.getByRole("link", { name: "own.txt" }).count(), 0);

    await go(page, "Tenants", "All jobs");
    await follow(row(page, "Jobs of all tenants", "globex", "RUNNING"), "first-steps");
    await stateIs(page, "RUNNING");

    // A tenant with a running job cannot be removed.
    await go(page, "Tenants");
    await press(page, "Remove globex");
    await send(page, "Remove");
    await page.getByRole("dialog").getByRole("alert").waitFor();
    await confirm(page, "Go back");

    const { token } = await cluster.as("globex").request("POST", "/tokens", { role: "viewer" });
    await signedIn(token, async (theirs) => {
      await press(page, "Suspend globex");
      await confirm(page, "Suspend");
      await theirs.getByRole("heading", { name: /^(No access|Sign in)$/ }).waitFor();
    });
    await row(page, "Tenants", "globex", "SUSPENDED").getByRole("cell", { name: "0", exact: true }).waitFor();
    await picture(page, "tenants");
    await press(page, "Resume globex");
    await confirm(page, "Resume");
    await until("there is usage", async () => (await cluster.get("/tenants/globex/usage")).months.length > 0);
    await press(page, "Purge globex");
    await confirm(page, "Purge", { "Type the tenant's name to confirm": "globex" });
    await row(page, "Removed tenants", "globex", "Its usage").waitFor();
    await inspect(page, "tenants");

    await go(page, "Tenants", "All usage");
    await row(page, "Usage of all tenants", "globex", "REMOVED").first().waitFor();
    assert.match(`${await download(page, page.getByRole("link", { name: "Download CSV" }))}`, /globex/);
    await go(page, "Tenants");
    await press(page, "Delete usage globex");
    await confirm(page, "Delete usage");
    await page.getByText("Removed tenants").waitFor({ state: "detached" });
  });
});

// This test comes last, because its tenants replace the header's menu of tenants.
test("the operator pages through many tenants, and searches them", async () => {
  await Promise.all(Array.from({ length: 101 }, (_, index) => cluster.request("POST", "/tenants", { name: `zoo-${100 + index}` })));

  await signedIn(ADMIN, async (page) => {
    await go(page, "Tenants");
    await page.getByText(/^1 to 100 of/).waitFor();
    await press(page, "Next");
    await row(page, "Tenants", "zoo-200").waitFor();
    await screenshot(page, "tenants-paged");

    await page.getByLabel("Search: Tenants").fill("Zoo-15");
    await page.getByText("1 to 10 of 10", { exact: true }).waitFor();
    await row(page, "Tenants", "zoo-150").waitFor();
  });
});
