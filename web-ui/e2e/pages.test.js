/** Visits every page in light and dark, at desktop and phone widths: takes screenshots and checks accessibility. */
import assert from "node:assert/strict";
import { join } from "node:path";
import { after, before, test } from "node:test";
import { accessibility, complete, launch, open, overflow, screenshot, settled } from "./support/browser.js";
import { nativeBundle } from "./support/bundle.js";
import { Cluster } from "./support/cluster.js";

const VERTEX_PANELS = [
  "load", "subtasks", "flamegraph", "metrics", "backpressure", "watermarks", "accumulators", "taskmanagers", "peek", "log",
];

/**
 * Combinations of width and colour scheme. Each check depends on the scheme or on the layout, never on both, so two
 * combinations are enough.
 */
const VARIANTS = [{ width: 1440, scheme: "light" }, { width: 390, scheme: "dark" }];

/** A query that never ends and leaves most CPU time to the browser. */
const AUCTIONS = ["--query", "q5", "--rate", "200", "--events-per-second", "50"];

let cluster;
let browser;
/** One browser page for each variant, shared by all tests. */
let views;

before(async () => {
  [cluster, browser] = await Promise.all([Cluster.start(3, 2), launch()]);
  views = await viewsOf(cluster);
});

after(async () => {
  await browser?.close();
  await cluster?.stop();
});

function viewsOf({ url }) {
  return Promise.all(VARIANTS.map(async (variant) => ({ ...variant, page: await open(browser, url, variant) })));
}

/** Adds a test that resets the cluster when it ends. */
function onCluster(name, act) {
  test(name, () => cluster.lend(act));
}

async function visit(page, place) {
  const dialog = page.getByRole("dialog");
  if (await dialog.count() > 0) {
    await page.keyboard.press("Escape");
    await dialog.waitFor({ state: "hidden" });
  }
  await page.evaluate((hash) => {
    window.location.hash = hash;
    window.scrollTo(0, 0);
  }, `#/${place}`);
  await page.locator("main").waitFor();
  await settled(page);
}

/** Returns a function that visits a page and runs `act` there before the page is checked. */
function prepared(place, act) {
  return async (page) => {
    await visit(page, place);
    await act(page);
    await settled(page);
  };
}

/** Returns a function that opens the dialog of a job's action. */
function dialogOf(job, action) {
  return prepared(`job/${job}`, async (page) => {
    await page.getByRole("group", { name: "Actions" }).getByRole("button", { name: action }).click();
    await page.getByRole("dialog").waitFor();
  });
}

/**
 * Checks pages in each variant. A page has a name and a place: a path, or a function that navigates to the page. Pages
 * share components, so each fault is reported once, with its first location and its count.
 */
async function look(pages, seen = views) {
  const wrong = new Map();
  const note = (fault, where) => wrong.set(fault, { where: wrong.get(fault)?.where ?? where, pages: (wrong.get(fault)?.pages ?? 0) + 1 });
  const lookAs = async ({ page, width, scheme }) => {
    for (const [name, place] of Object.entries(pages)) {
      const variant = `${name}-${scheme}-${width}`;
      if (typeof place === "function") await place(page);
      else await visit(page, place);
      await screenshot(page, variant);
      const wide = await overflow(page);
      if (wide > 0) note("wider than its window", `${variant}, by ${wide} pixels`);
      for (const { fault, where } of await accessibility(page)) note(fault, `${variant}: ${where}`);
    }
    page.faults.splice(0).forEach((fault) => note(fault, `${scheme} at ${width}`));
  };
  await Promise.all(seen.map(lookAs));
  assert.deepEqual(Object.fromEntries(wrong), {});
}

onCluster("a job that is held up by what it does", async () => {
  const slow = await cluster.run(await cluster.example("faulty"), { args: ["slow"], options: { "pipeline.name": "slow" } });
  await cluster.waitUntilRunning(slow);
  await look({ "job-slow": `job/${slow}` });
});

onCluster("where a busy job spends its time", async () => {
  const busy = await cluster.run(await cluster.example("nexmark"), { args: ["--query", "wc"], options: { "pipeline.name": "busy" } });
  const { vertices } = await cluster.waitUntilRunning(busy);
  await look({
    "job-flamegraph": prepared(`job/${busy}/graph?vertex=${vertices[1].id}&panel=flamegraph`, (page) =>
      page.getByRole("table").getByText("KeyTable").first().waitFor()),
  });
});

onCluster("every page fits its window, and can be used without eyes or mouse", async () => {
  const [nexmark, faulty, tally] = await Promise.all(["nexmark", "faulty", "tally"].map((name) => cluster.example(name)));
  // The long interval keeps the checkpoints taken below in the list while it is checked.
  const options = { "execution.checkpointing.interval": "1 h" };
  const [running, failed, ended, counting] = await Promise.all([
    cluster.run(nexmark, { args: AUCTIONS, parallelism: 2, options }),
    cluster.run(faulty, { args: ["panic-at-1000"] }),
    cluster.run(nexmark, { args: ["--query", "q2", "--events", "1000"] }),
    cluster.run(tally, { args: ["--rate", "100", "--output", join(cluster.folder, "tally")], options: { "pipeline.name": "tally" } }),
  ]);
  await Promise.all([cluster.waitUntilRunning(running), cluster.waitUntilRunning(counting), cluster.waitFor(failed, "FAILED"), cluster.waitFor(ended, "FINISHED")]);
  for (let taken = 0; taken < 3; taken += 1) await cluster.takeCheckpoint(running);
  const { vertices } = await cluster.get(`/jobs/${running}`);
  const counts = (await cluster.get(`/jobs/${counting}`)).vertices.find((vertex) => vertex.name.includes("Process"));
  const { taskmanagers } = await cluster.get("/taskmanagers");
  const panels = VERTEX_PANELS.map((panel) => [`job-vertex-${panel}`, `job/${running}/graph?vertex=${vertices[0].id}&panel=${panel}`]);
  const tabs = ["graph", "checkpoints", "exceptions", "log", "configuration", "timeline"];
  const middle = (panel) => `job/${running}/graph?vertex=${vertices[1].id}&panel=${panel}`;
  const members = ["group", "metrics", "configuration", "log"];
  await look({
    overview: prepared("overview", ratesKnown),
    submit: "submit",
    "submit-connectors": prepared("submit", async (page) => {
      const connectors = page.getByTestId("connectors");
      await connectors.getByText("kafka source").click();
      await connectors.getByText("topics list of strings", { exact: true }).waitFor();
    }),
    "submit-bundle": `submit?bundle=${faulty}`,
    ...Object.fromEntries(tabs.map((tab) => [`job-${tab}`, `job/${running}/${tab}`])),
    "job-checkpoint": prepared(`job/${running}/checkpoints`, unfoldCheckpoint),
    ...Object.fromEntries(panels),
    ...Object.fromEntries(["load", "subtasks", "watermarks", "accumulators"].map((panel) => [`job-middle-${panel}`, middle(panel)])),
    "job-accumulators": prepared(`job/${counting}/graph?vertex=${counts.id}&panel=accumulators`, (page) => page.getByText("largest").waitFor()),
    "job-middle-peek": prepared(middle("peek"), async (page) => {
      await page.getByRole("button", { name: "Sample records" }).click();
      await page.getByRole("list", { name: "Records" }).getByRole("listitem").first().waitFor();
    }),
    "job-middle-subtask": prepared(middle("subtasks"), (page) => page.getByRole("button", { name: "Subtask 1" }).click()),
    "job-failed": `job/${failed}/exceptions`,
    "job-ended": `job/${ended}`,
    "job-unknown": `job/${"0".repeat(32)}`,
    taskmanagers: "taskmanagers",
    ...Object.fromEntries(["overview", "metrics", "log"].map((tab) => [`taskmanager-${tab}`, `taskmanager/${encodeURIComponent(taskmanagers[0].id)}/${tab}`])),
    ...Object.fromEntries(members.map((tab) => [`jobmanagers-${tab}`, `jobmanagers/${tab}`])),
  });
});

/** Waits until the page shows how many records each job reads. */
async function ratesKnown(page) {
  await page.getByTestId("stat-records").getByText(/\d/).waitFor();
  await complete(page, () => [...document.querySelectorAll("[role=cell].num")].filter((cell) => cell.textContent === "–").map((cell) => cell.parentElement.textContent));
}

/** Opens the newest checkpoint's vertices, and the subtasks of one vertex. */
async function unfoldCheckpoint(page) {
  await page.locator('[data-testid^="checkpoint-"]').first().getByRole("button").click();
  const vertices = page.getByRole("table", { name: /^Checkpoint \d+ by vertex$/ });
  await vertices.getByRole("button").nth(1).click();
  await page.getByRole("table", { name: /^Checkpoint by subtasks of/ }).waitFor();
}

onCluster("what is asked before something is done to a job, and before a bundle runs", async () => {
  const nexmark = await cluster.example("nexmark");
  const asking = nativeBundle("asking", {
    numbers: 'native-source = { connector = "datagen", options = { kind = "sequence", rows-per-second = 10 } }',
    nowhere: 'native-sink = { connector = "discard" }',
  }, [["numbers", "nowhere"]], { capabilities: { http: ["api.example.com:8080"], env: ["REGION"], sockets: ["db.example.com:5432"] } });
  const asks = await cluster.upload(asking, "asking.mrb");
  const adaptive = { "execution.checkpointing.interval": "1 s", "jobmanager.scheduler": "adaptive", "pipeline.name": "adaptive" };
  const [job, fixed] = await Promise.all([
    cluster.run(nexmark, { args: AUCTIONS, options: adaptive }), cluster.run(nexmark, { args: AUCTIONS, options: { "pipeline.name": "fixed" } }),
  ]);
  await Promise.all([job, fixed].map((id) => cluster.waitUntilRunning(id)));
  const actions = ["Savepoint", "Rescale", "Upgrade", "Stop", "Cancel"];
  await look({
    ...Object.fromEntries(actions.map((action) => [`dialog-${action.toLowerCase()}`, dialogOf(job, action)])),
    "dialog-rescale-refused": prepared(`job/${fixed}`, async (page) => {
      const button = page.getByRole("group", { name: "Actions" }).getByRole("button", { name: "Rescale" });
      await button.focus();
      await page.getByRole("tooltip").getByText("jobmanager.scheduler=adaptive").waitFor();
      await button.click({ force: true });
      assert.equal(await page.getByRole("dialog").count(), 0);
    }),
    "submit-asking": prepared(`submit?bundle=${asks}`, async (page) => {
      const capabilities = page.getByTestId("capabilities");
      await capabilities.waitFor();
      assert.deepEqual(await capabilities.getByRole("listitem").allTextContents(), ["env: REGION not granted", "http: api.example.com:8080 not granted", "sockets: db.example.com:5432 not granted"]);
    }),
    "submit-nexmark": prepared(`submit?bundle=${nexmark}`, async (page) => {
      await page.getByLabel("Arguments").fill(AUCTIONS.join(" "));
      await page.getByTestId("plan").getByText("Source: events").first().waitFor();
    }),
  });
});

onCluster("pages that lack an answer", async () => {
  const waiting = async (page) => {
    await page.route("**/v1/jars", () => {});
    // Reloading drops the cached answers.
    await page.reload();
    await page.evaluate(() => { window.location.hash = "#/submit"; });
    await page.getByTestId("loading").first().waitFor();
  };
  await look({ loading: waiting });
  await Promise.all(views.map(({ page }) => page.unrouteAll()));
});

test("pages of a cluster on which nothing has run yet, and of one that is gone", async () => {
  const bare = await Cluster.start(1, 2);
  const seen = await viewsOf(bare);
  try {
    await look({ "empty-submit": "submit", nowhere: "no/such/page", "empty-streams": "streams", "empty-secrets": "account/secrets", "all-jobs": "tenants/jobs", "empty-overview": "overview" }, seen);
    await bare.jobManager.kill();
    await look({ disconnected: (page) => page.getByTestId("disconnected").waitFor() }, seen);
  } finally {
    await Promise.all(seen.map(({ page }) => page.context().close()));
    await bare.stop();
  }
});
