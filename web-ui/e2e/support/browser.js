/** Opens the dashboard in Chromium, acts as a user there, and checks accessibility with axe-core. */
import { existsSync, mkdirSync, readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join, resolve } from "node:path";
import { chromium } from "playwright-core";
import { PATIENCE_MS, repository, until } from "./cluster.js";

const EXECUTABLE = process.env.CHROMIUM ?? "/usr/bin/chromium-headless-shell";
const ARGUMENTS = [
  "--headless", "--no-sandbox", "--disable-gpu", "--disable-background-networking", "--disable-component-update",
  "--disable-sync", "--no-first-run",
];

/** A folder with a build of the dashboard to test instead of the one in the binary. */
export const PAGE = process.env.MILLRACE_PAGE;

/** Widths of the tested windows, each with its height: a desktop's and a phone's. */
export const WIDTHS = { 1440: 900, 390: 844 };

/** Pictures are for people and cost much time, so only failures get one unless this is set. */
export const WANTS_PICTURES = process.env.MILLRACE_SCREENSHOTS !== undefined;

export const SCREENSHOTS = join(repository, "target/screenshots");

const axe = readFileSync(createRequire(import.meta.url).resolve("axe-core/axe.min.js"), "utf8");

export function launch() {
  return chromium.launch({ executablePath: EXECUTABLE, args: ARGUMENTS });
}

/**
 * Opens a page that collects its errors in `faults`. `first` runs in the page before its own scripts.
 * `proxied`: the URL is that of `startProxy`.
 */
export async function open(browser, url, { width = 1440, scheme = "light", first, proxied = false } = {}) {
  const context = await browser.newContext({
    viewport: { width, height: WIDTHS[width] ?? 900 }, colorScheme: scheme, reducedMotion: "reduce",
  });
  context.setDefaultTimeout(PATIENCE_MS);
  if (PAGE !== undefined && !proxied) await serveFrom(resolve(PAGE), context, new URL(url));
  const page = await context.newPage();
  if (first !== undefined) await page.addInitScript(first);
  page.faults = [];
  page.on("pageerror", (error) => page.faults.push(`${error}`));
  page.on("console", (message) => {
    if (message.type() === "error" && !isOfNetwork(message.text())) page.faults.push(message.text());
  });
  await page.goto(url);
  return page;
}

/** Serves a folder's files instead of the server's, with the server's content security policy. */
async function serveFrom(folder, context, { origin }) {
  const headers = Object.fromEntries((await fetch(`${origin}/`)).headers);
  const type = { html: "text/html", js: "text/javascript", css: "text/css", svg: "image/svg+xml" };
  const fileOf = ({ pathname }) => join(folder, pathname === "/" ? "index.html" : pathname);
  await context.route((url) => url.origin === origin && !url.pathname.startsWith("/v1") && existsSync(fileOf(url)), (route) => {
    const file = fileOf(new URL(route.request().url()));
    const policy = headers["content-security-policy"] ?? "";
    route.fulfill({ body: readFileSync(file), headers: { "content-security-policy": policy, "content-type": type[file.split(".").at(-1)] } });
  });
}

/** Returns whether a console message is the browser's own report of a failed request. Tests provoke such failures. */
function isOfNetwork(text) {
  return text.startsWith("Failed to load resource");
}

/**
 * Returns the accessibility faults that axe-core rates serious or critical. The driver injects axe-core, since the
 * content security policy blocks inline scripts.
 */
export async function accessibility(page) {
  if (!(await page.evaluate(() => "axe" in globalThis))) await page.evaluate(axe);
  const found = await page.evaluate(async () => {
    const { violations } = await globalThis.axe.run(document, { resultTypes: ["violations"] });
    const grave = violations.filter(({ impact }) => impact === "serious" || impact === "critical");
    return grave.map(({ id, help, nodes }) => ({ fault: `${id}: ${help}`, where: nodes.map((node) => node.target.join(" ")).join(", ") }));
  });
  return found;
}

/** Simulates dragging a file with these bytes onto an element. */
export async function drop(page, target, bytes, name) {
  const transfer = await page.evaluateHandle(
    ([text, name]) => {
      const transfer = new DataTransfer();
      const bytes = Uint8Array.from(atob(text), (character) => character.charCodeAt(0));
      transfer.items.add(new File([bytes], name));
      return transfer;
    },
    [bytes.toString("base64"), name],
  );
  for (const event of ["dragenter", "dragover", "drop"]) {
    await target.dispatchEvent(event, { dataTransfer: transfer });
  }
}

/**
 * Takes a screenshot of the whole page, in a window as high as the page: otherwise parts fixed to the window's edges
 * would cover it. With an open dialog the window keeps its height.
 */
export async function screenshot(page, name) {
  if (!WANTS_PICTURES && !name.startsWith("failed-")) return;
  mkdirSync(SCREENSHOTS, { recursive: true });
  const { width, height } = page.viewportSize();
  const whole = await page.evaluate(() => {
    const panel = document.querySelector(".vertexpanel");
    const scrolled = panel === null ? 0 : panel.scrollHeight - panel.clientHeight;
    return document.querySelector('[role="dialog"]') === null ? document.documentElement.scrollHeight + scrolled : 0;
  });
  if (whole > height) await page.setViewportSize({ width, height: whole });
  await page.screenshot({ path: join(SCREENSHOTS, `${name}.png`) });
  if (whole > height) await page.setViewportSize({ width, height });
}

/** Returns how many pixels wider the page is than its window: users should not have to scroll sideways. */
export function overflow(page) {
  return page.evaluate(() => document.documentElement.scrollWidth - document.documentElement.clientWidth);
}

/**
 * Waits until `look`, which runs in the page, finds nothing missing. Polls from the test's process, since a browser
 * that is short of CPU time draws no animation frames.
 */
export async function complete(page, look) {
  let missing = [];
  try {
    await until("the page has what it shows", async () => {
      missing = await page.evaluate(look);
      return missing.length === 0;
    });
  } catch (error) {
    throw new Error(`${page.url()} waits for ${missing.join("\n")}`, { cause: error });
  }
}

export function settled(page) {
  return complete(page, () => [...document.querySelectorAll('[data-testid="loading"], [aria-busy="true"], .chartwait')].map((part) => part.outerHTML.slice(0, 200)));
}
