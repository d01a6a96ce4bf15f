/** What the user of a hosted cluster does on many pages, and the checks of a page. */
import assert from "node:assert/strict";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { buffer } from "node:stream/consumers";
import { accessibility, overflow, screenshot, SCREENSHOTS, settled, WANTS_PICTURES, WIDTHS } from "./browser.js";

export async function signIn(page, token) {
  await page.getByLabel("Token", { exact: true }).fill(token);
  await press(page, "Sign in");
}

export function press(within, name) {
  return within.getByRole("button", { name, exact: true }).click();
}

export function follow(within, name) {
  return within.getByRole("link", { name, exact: true }).click();
}

/** Goes to a page of the main navigation, and to one of its tabs. */
export async function go(page, name, tab) {
  await follow(page.getByRole("navigation", { name: "Main" }), name);
  if (tab !== undefined) await page.getByRole("tab", { name: tab, exact: true }).click();
}

export function entries(page) {
  return page.getByRole("navigation", { name: "Main" }).getByRole("link").allInnerTexts().then((texts) => texts.map((text) => text.trim()));
}

/** Fills the open dialog's fields, by label, and presses a button. */
export async function send(page, button, fields = {}) {
  const dialog = page.getByRole("dialog");
  for (const [label, value] of Object.entries(fields)) {
    const field = dialog.getByLabel(label, { exact: true });
    if (value === true) await field.check();
    else if (typeof value === "object") await field.selectOption(value);
    else await field.fill(value);
  }
  await press(dialog, button);
}

/** The same, and waits until the dialog has closed. */
export async function confirm(page, button, fields) {
  await send(page, button, fields);
  await page.getByRole("dialog").waitFor({ state: "hidden" });
}

/** Returns the rows of a table that have all these texts. */
export function row(page, table, ...texts) {
  return texts.reduce((rows, hasText) => rows.filter({ hasText }), page.getByRole("table", { name: table, exact: true }).getByRole("row"));
}

export function record(page, text) {
  return page.getByTestId("record").getByText(text, { exact: true });
}

export async function upload(page, button, name, content) {
  const [chooser] = await Promise.all([page.waitForEvent("filechooser"), press(page, button)]);
  await chooser.setFiles({ name, mimeType: "application/octet-stream", buffer: Buffer.from(content) });
}

/** Clicks, and returns the bytes that the browser saves. */
export async function download(page, control) {
  const [saved] = await Promise.all([page.waitForEvent("download"), control.click()]);
  return await buffer(await saved.createReadStream());
}

/** Closes the notifications, which may cover buttons and would be in pictures. */
export async function closeMessages(page) {
  const buttons = page.getByRole("button", { name: "Close the message" });
  await buttons.evaluateAll((all) => all.forEach((button) => button.click()));
  await buttons.first().waitFor({ state: "detached" });
}

/** Checks the page as it is: dark on a phone, and light on a desktop, in which state it leaves the page. */
export async function inspect(page, name) {
  await settled(page);
  for (const [width, colorScheme] of [[390, "dark"], [1440, "light"]]) {
    await page.setViewportSize({ width, height: WIDTHS[width] });
    await page.emulateMedia({ colorScheme });
    await page.locator(`html[data-mantine-color-scheme=${colorScheme}]`).waitFor();
    const variant = `${name}-${colorScheme}-${width}`;
    await screenshot(page, variant);
    assert.deepEqual({ variant, faults: await accessibility(page), overflow: await overflow(page) }, { variant, faults: [], overflow: 0 });
  }
}

/** Takes a picture for the manual: the page down to the end of the parts that the selector finds. */
export async function picture(page, name, selector = "main > *") {
  await closeMessages(page);
  if (!WANTS_PICTURES) return;

  await page.mouse.move(0, 0);
  const bottom = await page.locator(selector).evaluateAll((parts) => {
    document.activeElement.blur();
    window.scrollTo(0, 0);
    return Math.max(...parts.map((part) => part.getBoundingClientRect().bottom));
  });
  mkdirSync(join(SCREENSHOTS, "docs"), { recursive: true });
  await page.screenshot({ path: join(SCREENSHOTS, "docs", `${name}.png`), clip: { x: 0, y: 0, width: 1440, height: Math.ceil(bottom) + 10 } });
}
