/**
 * Tests what users do with jobs, in a real browser on a real cluster whose TaskManagers die. Each test has its own page
 * and jobs, and resets the cluster when it ends.
 */
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { join } from "node:path";
import { drop, launch, open, screenshot } from "./support/browser.js";
import { nativeBundle } from "./support/bundle.js";
import { Cluster, exampleBundle, until } from "./support/cluster.js";

/** A query that never ends, in 2 × 2 tasks. */
const AUCTIONS = ["--query", "q5", "--rate", "1000", "--events-per-second", "100"];

/** Lets a job resume from its checkpoints however often it fails, and be rescaled. */
const OPTIONS = {
  "execution.checkpointing.interval": "500 ms",
  "restart-strategy.type": "fixed-delay",
  "restart-strategy.fixed-delay.attempts": "1000000",
  "restart-strategy.fixed-delay.delay": "100 ms",
  "jobmanager.scheduler": "adaptive",
};

let cluster;
let browser;

before(async () => {
  [cluster, browser] = await Promise.all([Cluster.start(3, 2), launch()]);
});

after(async () => {
  await browser?.close();
  await cluster?.stop();
});

/** Adds a test that has its own page. Takes a screenshot if the test fails. */
function withPage(name, act) {
  test(name, () => cluster.lend(async () => {
    const page = await open(browser, cluster.url);
    try {
      await act(page);
      assert.deepEqual(page.faults, []);
    } catch (error) {
      await screenshot(page, `failed-${name.replaceAll(/\W+/g, "-")}`);
      throw error;
    } finally {
      await page.context().close();
    }
  }));
}

/** Adds a test that begins on the page of a running job. */
function withJob(name, act) {
  withPage(name, async (page) => {
    const job = await cluster.run(await cluster.example("nexmark"), { args: AUCTIONS, parallelism: 2, options: OPTIONS });
    const { vertices } = await cluster.waitUntilRunning(job);
    await visit(page, job);
    await act(page, { job, vertices });
  });
}

async function visit(page, job) {
  await page.goto(`${cluster.url}#/job/${job}`);
  await stateIs(page, "RUNNING");
}

/** Returns the id of the job whose page is open. */
function jobOn(page) {
  return /#\/job\/([0-9a-f]{32})/.exec(page.url())?.[1];
}

/** Waits until the job on the page is in a state. */
function stateIs(page, state) {
  return page.getByTestId("job-state").filter({ hasText: new RegExp(`^${state}$`, "i") }).waitFor();
}

/** Waits until an element's numeric attribute satisfies `isWanted`. */
function numberIs(locator, attribute, isWanted) {
  return until(`${attribute} is as wanted`, async () => isWanted(Number.parseFloat((await locator.getAttribute(attribute)) ?? "NaN")));
}

/** Waits until the watermark of the source's consumer changes. */
async function watermarkMoves(page, vertices) {
  const consumer = page.getByTestId(`vertex-${vertices[1].id}`);
  const watermark = async () => /watermark\D*(\d.*)$/.exec(await consumer.textContent())?.[1];
  const first = await until("there is a watermark", watermark);
  await until("the watermark moves", async () => ![undefined, first].includes(await watermark()));
}

/** Waits for a notification with all of these texts. Checks them together, since notifications close by themselves. */
function messageSays(page, ...texts) {
  return texts.reduce((found, hasText) => found.filter({ hasText }), page.getByRole("alert")).waitFor();
}

/** Opens a dialog of the job's actions and returns it. */
async function dialogOf(page, action) {
  await page.getByRole("group", { name: "Actions" }).getByRole("button", { name: action }).click();
  const dialog = page.getByRole("dialog");
  await dialog.waitFor();
  return dialog;
}

withPage("a bundle that is dropped shows what it is and what it would do, and runs", async (page) => {
  await page.getByRole("link", { name: "Submit" }).click();
  await drop(page, page.getByTestId("drop-zone"), exampleBundle("nexmark"), "nexmark.mrb");
  await page.getByTestId("manifest").getByText("nexmark").first().waitFor();
  await page.getByLabel("Arguments").fill(AUCTIONS.join(" "));
  await page.getByLabel("Parallelism").fill("2");
  await page.getByLabel("Options").fill(Object.entries(OPTIONS).map((option) => option.join("=")).join("\n"));
  await page.getByTestId("plan").getByText("Source: events").first().waitFor();
  await page.getByRole("button", { name: "Run the job" }).click();
  await stateIs(page, "RUNNING");
  assert.equal((await cluster.get(`/jobs/${jobOn(page)}/config`))["execution-config"]["job-parallelism"], 2);
});

withJob("the graph moves: records flow, and watermarks with them", async (page, { vertices }) => {
  const [source] = vertices;
  await numberIs(page.locator(`[data-testid^="edge-${source.id}-"]`), "data-rate", (rate) => rate > 0);
  await watermarkMoves(page, vertices);
  await page.locator('[data-testid="connection"][data-state="live"]').waitFor();
});

withJob("records of an edge can be looked at", async (page, { vertices }) => {
  await page.getByTestId(`vertex-${vertices[0].id}`).click();
  const panel = page.getByTestId("vertex-panel");
  await panel.getByRole("tab", { name: "Peek" }).click();
  await panel.getByRole("button", { name: "Sample records" }).click();
  await panel.getByRole("list", { name: "Records" }).getByRole("listitem").first().waitFor();
  await panel.getByRole("button", { name: "Close the vertex" }).click();
  await panel.waitFor({ state: "hidden" });
});

withJob("a savepoint is taken into the folder that is named", async (page, { job }) => {
  const dialog = await dialogOf(page, "Savepoint");
  const folder = join(cluster.folder, "savepoints");
  await dialog.getByLabel("Savepoint directory").fill(folder);
  await dialog.getByRole("button", { name: "Take the savepoint" }).click();
  await messageSays(page, "The savepoint is complete", folder);
  const { latest } = await cluster.get(`/jobs/${job}/checkpoints`);
  assert.ok(latest.savepoint.external_path.replace(/^file:/, "").startsWith(folder), latest.savepoint.external_path);
});

withJob("a job whose TaskManagers die goes on, waits if none is left, and tells why", async (page, { job, vertices }) => {
  await cluster.waitForCheckpoint(job);
  await cluster.killTaskManager(await cluster.running(job));
  await page.getByRole("tab", { name: /^Exceptions [1-9]/ }).click();
  await page.getByTestId("root-exception").getByText(/TaskManager/).first().waitFor();
  await cluster.waitUntilRunning(job);
  while (cluster.taskManagers.length > 0) await cluster.killTaskManager(0);
  await stateIs(page, "RESTARTING");
  await page.getByText(/^Waiting: needs \d+ slots? and has 0/).waitFor();
  await cluster.addTaskManager();
  await stateIs(page, "RUNNING");
  await page.getByRole("tab", { name: "Graph" }).click();
  await watermarkMoves(page, vertices);
  await page.getByRole("link", { name: "TaskManagers" }).click();
  const taskManagers = page.getByTestId("slot-map").getByRole("link", { name: /-/ });
  await until("the page shows the one that came, and no other", async () => (await taskManagers.count()) === 1);
});

withPage("a job that fails again and again says why above all of its tabs", async (page) => {
  const options = { ...OPTIONS, "execution.checkpointing.interval": "1 h" };
  const job = await cluster.run(await cluster.example("faulty"), { args: ["panic-at-1000"], options });
  await page.goto(`${cluster.url}#/job/${job}`);
  await page.getByTestId("last-failure").getByText("panicked at record 1000").waitFor();
  await page.getByTestId("last-failure").getByRole("link", { name: "All failures" }).click();
  await page.getByTestId("root-exception").getByText("panicked at record 1000").waitFor();
});

withJob("all of it works by keyboard: focus is seen, dialogs keep it and give it back", async (page) => {
  await page.evaluate(() => document.activeElement?.blur());
  const action = page.getByRole("group", { name: "Actions" }).getByRole("button", { name: "Rescale" });
  const focused = () => page.evaluate(() => {
    const { activeElement: element } = document;
    const { outlineStyle, outlineWidth } = getComputedStyle(element);
    return { text: element.textContent, isSeen: outlineStyle !== "none" && Number.parseFloat(outlineWidth) > 0, inDialog: element.closest('[role="dialog"]') !== null };
  });
  for (let presses = 0; !(await action.evaluate((button) => button === document.activeElement)); presses += 1) {
    assert.ok(presses < 30, "the button is out of reach of the Tab key");
    await page.keyboard.press("Tab");
    const { text, isSeen } = await focused();
    assert.ok(isSeen, `no one sees that the focus is on "${text}"`);
  }
  await page.keyboard.press("Enter");
  const dialog = page.getByRole("dialog", { name: "Rescale the job?" });
  await dialog.getByRole("button", { name: "Go back" }).and(page.locator(":focus")).waitFor();
  for (let presses = 0; presses < 12; presses += 1) {
    await page.keyboard.press("Tab");
    assert.ok((await focused()).inDialog, "the focus left the dialog");
  }
  await page.keyboard.press("Escape");
  await dialog.waitFor({ state: "hidden" });
  await action.and(page.locator(":focus")).waitFor();
});

withJob("a running job takes another parallelism", async (page, { job }) => {
  const dialog = await dialogOf(page, "Rescale");
  await dialog.getByLabel("All vertices").fill("1");
  await dialog.getByRole("button", { name: "Rescale" }).click();
  await until("it has one subtask each", async () => {
    const { state, vertices } = await cluster.get(`/jobs/${job}`);
    return state === "RUNNING" && vertices.every(({ parallelism }) => parallelism === 1);
  });
  await page.getByTestId("graph").getByText("×1").first().waitFor();
});

withPage("a consumer that is too slow holds its producer up, and the graph shows it", async (page) => {
  const slow = await cluster.run(await cluster.example("faulty"), { args: ["slow"] });
  const { vertices } = await cluster.waitUntilRunning(slow);
  await visit(page, slow);
  const [source, consumer] = vertices.map(({ id }) => page.getByTestId(`vertex-${id}`));
  await numberIs(source, "data-backpressured", (share) => share > 0.5);
  await numberIs(consumer, "data-busy", (share) => share > 0.5);
});

withJob("a job that is stopped with a savepoint goes on from it", async (page, { job }) => {
  const folder = join(cluster.folder, "stopped");
  const dialog = await dialogOf(page, "Stop");
  await dialog.getByLabel("Savepoint directory").fill(folder);
  await dialog.getByRole("button", { name: "Stop the job" }).click();
  await messageSays(page, "nexmark q5 has stopped");
  await stateIs(page, "FINISHED");
  const { latest } = await cluster.get(`/jobs/${job}/checkpoints`);
  assert.ok(latest.savepoint.external_path.includes(folder), latest.savepoint.external_path);
  await page.getByRole("link", { name: "Submit" }).click();
  await page.getByRole("list", { name: "Bundles" }).getByRole("button", { name: /^nexmark/ }).click();
  await page.getByLabel("Arguments").fill(AUCTIONS.join(" "));
  await page.getByRole("textbox", { name: "Savepoint" }).fill(latest.savepoint.external_path);
  await page.getByRole("button", { name: "Run the job" }).click();
  await stateIs(page, "RUNNING");
  assert.notEqual(jobOn(page), job);
  await page.getByRole("tab", { name: "Checkpoints" }).click();
  await page.getByText(latest.savepoint.external_path).first().waitFor();
});

/** Runs `tally`, whose releases differ by an argument, and requests an upgrade to `release` on the job's page. */
async function upgradeTally(page, release) {
  const common = ["--rate", "500", "--output", join(cluster.folder, `tally-${release}`)];
  const options = { "execution.checkpointing.interval": "500 ms", "pipeline.name": "tally" };
  const job = await cluster.run(await cluster.example("tally"), { args: [...common, "--release", "1"], options });
  await cluster.waitUntilRunning(job);
  await cluster.waitForCheckpoint(job);
  await visit(page, job);
  const dialog = await dialogOf(page, "Upgrade");
  const asked = page.waitForEvent("filechooser");
  await dialog.getByLabel("Or upload a file").click();
  await (await asked).setFiles({ name: "tally.mrb", mimeType: "application/zip", buffer: exampleBundle("tally") });
  await dialog.getByLabel("Arguments").fill([...common, "--release", release].join(" "));
  await dialog.getByRole("button", { name: "Upgrade" }).click();
  return job;
}

withPage("new code takes over while the job runs", async (page) => {
  const job = await upgradeTally(page, "2");
  await messageSays(page, "tally runs the new code", /after checkpoint \d+, without a restart/);
  const { vertices } = await cluster.get(`/jobs/${job}`);
  for (const { id } of vertices) {
    const { subtasks } = await cluster.get(`/jobs/${job}/vertices/${id}`);
    assert.deepEqual(subtasks.map(({ attempt }) => attempt), subtasks.map(() => 0), "a task was restarted");
  }
  assert.equal((await cluster.get(`/jobs/${job}/config`))["program-args-list"].at(-1), "2");
});

withPage("new code that takes a restart says why, and goes on as another job once that is agreed to", async (page) => {
  const job = await upgradeTally(page, "3");
  const dialog = page.getByRole("dialog", { name: "Restart with the new code?" });
  await dialog.getByText(/cannot take over while .* runs: .*operators/).waitFor();
  await messageSays(page, "tally is not upgraded yet");
  await screenshot(page, "dialog-restart");
  assert.equal((await cluster.get(`/jobs/${job}`)).state, "RUNNING");
  await dialog.getByLabel("Savepoint directory").fill(join(cluster.folder, "upgraded"));
  await dialog.getByRole("button", { name: "Stop it and run the new code" }).click();
  await messageSays(page, "tally runs the new code");
  await until("the page leads to the new job", () => jobOn(page) !== job);
  assert.equal((await cluster.get(`/jobs/${job}`)).state, "FINISHED");
  const { latest } = await cluster.get(`/jobs/${jobOn(page)}/checkpoints`);
  assert.ok(latest.restored.external_path.includes("upgraded"), latest.restored.external_path);
});

withPage("the overview says how much a job reads whose source is its whole chain", async (page) => {
  const chain = nativeBundle("chain", {
    numbers: 'native-source = { connector = "datagen", options = { kind = "sequence", rows-per-second = 100 } }',
    nowhere: 'native-sink = { connector = "discard" }',
  }, [["numbers", "nowhere"]], { partitioning: "forward" });
  const job = await cluster.run(await cluster.upload(chain, "chain.mrb"));
  assert.equal((await cluster.waitUntilRunning(job)).vertices.length, 1);
  await page.getByRole("link", { name: "Overview" }).click();
  const records = page.getByTestId("stat-records").locator("dd");
  await until("records are read", async () => Number.parseFloat(await records.textContent()) > 0);
});

withJob("a job is cancelled when that is confirmed, and not before", async (page, { job }) => {
  const asked = await dialogOf(page, "Cancel");
  await asked.getByRole("button", { name: "Go back" }).click();
  await asked.waitFor({ state: "hidden" });
  assert.equal((await cluster.get(`/jobs/${job}`)).state, "RUNNING");
  const dialog = await dialogOf(page, "Cancel");
  await dialog.getByRole("button", { name: "Cancel the job" }).click();
  await stateIs(page, "CANCELED");
  await page.getByRole("link", { name: "Overview" }).click();
  await page.getByTestId("jobs-completed").locator(`a[href="#/job/${job}"]`).waitFor();
});

test("a cluster that is gone is told", async () => {
  const lost = await Cluster.start(0, 0);
  const page = await open(browser, lost.url);
  try {
    await page.locator('[data-testid="connection"][data-state="live"]').waitFor();
    await lost.jobManager.kill();
    await page.locator('[data-testid="connection"][data-state="disconnected"]').waitFor();
    assert.deepEqual(page.faults, []);
  } finally {
    await page.context().close();
    await lost.stop();
  }
});

withPage("a skipped record leads to its capture and to the state of its key", async (page) => {
  const options = { ...OPTIONS, "execution.failed-records": "skip" };
  const job = await cluster.run(await cluster.example("poison"), { options });
  const bad = "2,<b>a?&b</b>,1,99,total!trap";
  await fetch(new URL("/streams/in", cluster.url), { method: "POST", body: `1,<b>a?&b</b>,9007199254740993,99,\n${bad}` });
  await visit(page, job);
  await page.getByRole("tab", { name: "Failed records" }).click();
  await page.getByText(bad, { exact: true }).waitFor();
  await screenshot(page, "job-failed-records");
  const capture = await fetch(await page.getByRole("link", { name: "Download a capture" }).evaluate((link) => link.href));
  assert.ok((await capture.text()).includes(bad));
  await cluster.waitUntilRunning(job);
  await page.getByRole("link", { name: "State of the key" }).click();
  await page.getByText('"total": 9007199254740993').waitFor();
  await screenshot(page, "job-state");
  await page.getByRole("link", { name: "All operators" }).click();
  await page.getByRole("link", { name: "window", exact: true }).click();
  await page.getByRole("link", { name: '"<b>a?&b</b>"' }).click();
  await page.getByText("9007199254740994").waitFor();
});

withPage("a failing deployment skips its bad record at the press of a button", async (page) => {
  // The first version has to start without an earlier test's bad record.
  await fetch(new URL("/streams/in", cluster.url), { method: "DELETE" });
  const form = new FormData();
  form.append("jar-id", await cluster.example("poison"));
  await cluster.answer("/deployments/poison", { method: "POST", body: form });
  await cluster.answer("/streams/in", { method: "POST", body: "3,c,1,99,total!trap" });

  await page.goto(`${cluster.url}#/deployment/poison`);
  await page.getByRole("link", { name: "Inspect the record" }).waitFor();
  await page.getByRole("button", { name: "Skip bad records" }).click();
  await page.getByRole("button", { name: "Skip them" }).click();
  await page.getByRole("row").filter({ hasText: "CURRENT" }).getByText("execution.failed-records=skip").waitFor();
  await page.getByTestId("deployment-status").getByText("RUNNING").waitFor();
});
