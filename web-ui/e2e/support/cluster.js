/**
 * Runs a cluster of real processes: a JobManager and TaskManagers, with their data in their own folder. They die with
 * the test's process, however it ends.
 */
import { execFile, spawn } from "node:child_process";
import { existsSync, mkdirSync, mkdtempSync, openSync, readFileSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { promisify } from "node:util";

export const repository = resolve(import.meta.dirname, "../../..");

/** How long anything may take before a test gives up. Generous: machines are slow and busy. */
export const PATIENCE_MS = Number(process.env.MILLRACE_PATIENCE_MS ?? 180_000);
const POLL_MS = 50;

/** The first token of a hosted cluster. */
export const ADMIN = "mrt_0123456789abcdef0123456789abcdef";

const TERMINAL = new Set(["FINISHED", "CANCELED", "FAILED"]);

/** Returns the binary to test: `MILLRACE_BINARY`, or else the newer of cargo's debug and release builds. */
function findProgram() {
  if (process.env.MILLRACE_BINARY !== undefined) return resolve(process.env.MILLRACE_BINARY);
  const built = ["debug", "release"].map((profile) => join(repository, "target", profile, "millrace")).filter((path) => existsSync(path));
  const [newest] = built.sort((a, b) => statSync(b).mtimeMs - statSync(a).mtimeMs);
  if (newest === undefined) throw new Error("there is no binary in target/debug or target/release: `just build` makes one, or MILLRACE_BINARY names one");
  return newest;
}

const program = findProgram();

/** Polls `ask` until it returns something other than undefined, null or false. */
export async function until(what, ask, patience = PATIENCE_MS) {
  const deadline = Date.now() + patience;
  for (;;) {
    const answer = await ask();
    if (answer !== undefined && answer !== null && answer !== false) return answer;
    if (Date.now() > deadline) throw new Error(`waited in vain until ${what}`);
    await sleep(POLL_MS);
  }
}

/** Returns a command line whose process dies with this one. */
export function dyingWithUs(line) {
  return existsSync("/usr/bin/setpriv") ? ["/usr/bin/setpriv", "--pdeathsig", "KILL", "--", ...line] : line;
}

/** Starts a process and waits until it prints where it listens. */
async function start(folder, name, args) {
  const [out, log] = [join(folder, `${name}.out`), join(folder, `${name}.log`)];
  const [command, ...rest] = dyingWithUs([program, ...args]);
  const env = {
    ...process.env,
    MILLRACE_TASKMANAGER_SANDBOX_COMPILE_WRAPPER: join(repository, "tests/support/compile-once"),
    MILLRACE_TASKMANAGER_SANDBOX_COMPILE_PREPARE_RUNTIMES: "false",
  };
  const child = spawn(command, rest, { env, stdio: ["ignore", openSync(out, "w"), openSync(log, "a")] });
  const exited = new Promise((done) => child.once("exit", done));
  const announcement = await until(`${name} says that it is up`, () => {
    if (child.exitCode !== null) throw new Error(`${name} did not start: ${readFileSync(log, "utf8")}`);
    const text = readFileSync(out, "utf8");
    return text.includes("\n") ? text : undefined;
  });
  const kill = async () => {
    child.kill("SIGKILL");
    await exited;
  };
  return { name, announcement, kill, pid: child.pid };
}

export class Cluster {
  /** Starts a JobManager and `taskManagers` TaskManagers with `slots` slots each. */
  static async start(taskManagers, slots, options = [], token) {
    const cluster = new Cluster();
    cluster.headers = token === undefined ? {} : { authorization: `Bearer ${token}` };
    cluster.folder = mkdtempSync(join(tmpdir(), "millrace-ui-"));
    cluster.slots = slots;
    cluster.wanted = taskManagers;
    // Tenants get folders in the root, so a cluster with tokens has a root of its own.
    const root = token === undefined ? "/" : join(cluster.folder, "files");
    mkdirSync(root, { recursive: true });
    cluster.options = ["--file-root", root, ...options];
    cluster.taskManagers = [];
    cluster.bundles = new Map();
    cluster.started = 0;
    const data = join(cluster.folder, "jm");
    const addresses = ["--listen", "127.0.0.1:0", "--rpc", "127.0.0.1:0"];
    cluster.jobManager = await start(cluster.folder, "jobmanager", ["jobmanager", ...addresses, "--data-dir", data, ...cluster.options]);
    const [, rest, rpc] = /http:\/\/(\S+) .* at (\S+)\.\s/.exec(cluster.jobManager.announcement);
    cluster.address = rest;
    cluster.rpc = rpc;
    await cluster.complete();
    return cluster;
  }

  /** Starts a cluster with one TaskManager that requires tokens. */
  static startHosted(slots, options = []) {
    return Cluster.start(1, slots, ["-D", "security.authentication.enabled=true", "-D", `security.authentication.admin-token=${ADMIN}`, ...options], ADMIN);
  }

  /** Gives a hosted cluster the runtime for source in `python` or `javascript`. */
  async installRuntime(language) {
    await promisify(execFile)(program, ["runtimes", "install", language, "-m", this.address, "--token", ADMIN]);
  }

  /** Returns this cluster with requests that act for a tenant. */
  as(tenant) {
    return Object.assign(Object.create(this), { headers: { ...this.headers, "millrace-tenant": tenant } });
  }

  /** Starts the TaskManagers that are missing, and waits until all slots are free. */
  async complete() {
    const missing = this.wanted - this.taskManagers.length;
    await Promise.all(Array.from({ length: missing }, () => this.addTaskManager()));
    const slots = this.wanted * this.slots;
    await until("all slots are free", async () => {
      const overview = await this.get("/overview");
      return overview["slots-total"] === slots && overview["slots-available"] === slots;
    });
  }

  /** Runs `act` and then resets the cluster. If both fail, throws the error of `act`. */
  async lend(act) {
    try {
      await act();
    } catch (error) {
      await this.reset().catch(() => {});
      throw error;
    }
    await this.reset();
  }

  /** Cancels all jobs and restores the TaskManagers. Ended jobs stay in the history. */
  async reset() {
    const { jobs } = await this.get("/jobs");
    await Promise.all(jobs.filter(({ status }) => !TERMINAL.has(status)).map(({ id }) => this.cancel(id)));
    await this.complete();
  }

  get url() {
    return `http://${this.address}/`;
  }

  async addTaskManager() {
    this.started += 1;
    const name = `taskmanager-${this.started}`;
    const args = ["taskmanager", "--jobmanager", this.rpc, "--slots", `${this.slots}`, "--data-dir", join(this.folder, name)];
    this.taskManagers.push(await start(this.folder, name, [...args, ...this.options]));
  }

  request(method, path, body) {
    const json = body === undefined ? {} : { body: JSON.stringify(body), headers: { "content-type": "application/json" } };
    return this.answer(path, { method, ...json });
  }

  /**
   * Returns the JSON of a response. Retries on 503, which means that the request had no effect: on an overloaded
   * machine, the JobManager may briefly stop leading.
   */
  async answer(path, request) {
    const answer = await until(`a leader answers ${path}`, async () => {
      const found = await fetch(`http://${this.address}/v1${path}`, { ...request, headers: { ...request.headers, ...this.headers } });
      return found.status === 503 ? undefined : found;
    });
    const text = await answer.text();
    if (!answer.ok) throw new Error(`${request.method} ${path}: ${answer.status}: ${text}`);
    return text === "" ? {} : JSON.parse(text);
  }

  get(path) {
    return this.request("GET", path);
  }

  /** Uploads bytes as a bundle and returns its id. */
  async upload(bytes, name) {
    const form = new FormData();
    form.append("jarfile", new Blob([bytes]), name);
    const { filename } = await this.answer("/jars/upload", { method: "POST", body: form });
    return filename.split("/").pop();
  }

  /** Uploads an example's bundle, once, and returns its id. */
  example(name) {
    if (!this.bundles.has(name)) this.bundles.set(name, this.upload(exampleBundle(name), `${name}.mrb`));
    return this.bundles.get(name);
  }

  /** Runs an uploaded bundle and returns the job's id. */
  async run(bundle, { args = [], parallelism = 1, options = {} } = {}) {
    const request = { programArgsList: args, parallelism, flinkConfiguration: options };
    return (await this.request("POST", `/jars/${bundle}/run`, request)).jobid;
  }

  /** Waits until a job is in one of these states. */
  waitFor(job, ...states) {
    return until(`job ${job} is ${states.join(" or ")}`, async () => {
      const details = await this.get(`/jobs/${job}`);
      return states.includes(details.state) ? details : undefined;
    });
  }

  /** Waits until a job and all its tasks run; throws if the job has ended. */
  waitUntilRunning(job) {
    return until(`all tasks of job ${job} run`, async () => {
      const details = await this.get(`/jobs/${job}`);
      if (TERMINAL.has(details.state)) throw new Error(`job ${job} is ${details.state} and should run`);
      // A vertex is RUNNING while some of its subtasks are still being deployed.
      const runs = ({ status, tasks, parallelism }) =>
        status === "RUNNING" && tasks.RUNNING + tasks.FINISHED === parallelism;
      return details.state === "RUNNING" && details.vertices.every(runs) ? details : undefined;
    });
  }

  /** Waits until a job has completed a checkpoint. */
  waitForCheckpoint(job) {
    return until(`a checkpoint of job ${job} is complete`, async () => (await this.get(`/jobs/${job}/checkpoints`)).counts.completed > 0);
  }

  /** Triggers a checkpoint and waits until it is complete. */
  async takeCheckpoint(job) {
    const { "request-id": id } = await this.request("POST", `/jobs/${job}/checkpoints`, {});
    const outcome = await until(`the checkpoint of job ${job} has ended`, async () => (await this.get(`/jobs/${job}/checkpoints/${id}`)).operation);
    if (outcome.checkpointId === undefined) throw new Error(`no checkpoint of job ${job}: ${JSON.stringify(outcome)}`);
  }

  /** Cancels a job, which may end by itself meanwhile. */
  async cancel(job) {
    await this.request("PATCH", `/jobs/${job}?mode=cancel`);
    await this.waitFor(job, ...TERMINAL);
  }

  /** Returns the index of a TaskManager that runs tasks of a job. */
  async running(job) {
    const { vertices } = await this.get(`/jobs/${job}`);
    for (const { id } of vertices) {
      for (const subtask of (await this.get(`/jobs/${job}/vertices/${id}`)).subtasks) {
        const at = this.taskManagers.findIndex((process) => process.announcement.includes(subtask["taskmanager-id"]));
        if (at >= 0) return at;
      }
    }
    throw new Error(`no TaskManager runs tasks of job ${job}`);
  }

  async killTaskManager(at) {
    const [process] = this.taskManagers.splice(at, 1);
    await process.kill();
  }

  async stop() {
    await Promise.all([this.jobManager, ...this.taskManagers].map((process) => process.kill()));
    rmSync(this.folder, { recursive: true, force: true });
  }
}

/** Returns an example's bundle, which `just bundles` builds. */
export function exampleBundle(name) {
  return readFileSync(join(repository, "target/bundles", `${name}.mrb`));
}
