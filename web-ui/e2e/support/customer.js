/** A customer of a hosted cluster, with a tenant of its own and a signed-in page. */
import assert from "node:assert/strict";
import { open, screenshot } from "./browser.js";
import { signIn } from "./user.js";

export const MARKUP = '<img src=x onerror="alert(1)">';

/** Adds a tenant, and returns a token of it. */
export async function addTenant(cluster, name, role = "developer") {
  await cluster.request("POST", "/tenants", { name });
  return (await cluster.as(name).request("POST", "/tokens", { role, name: "laptop" })).token;
}

/** Signs in with a token, acts, and takes a screenshot if that fails. `options` are those of `open`. */
export async function withPage(browser, url, token, act, options) {
  const page = await open(browser, url, options);
  page.on("dialog", (dialog) => page.faults.push(`a script has run: ${dialog.message()}`));
  page.on("request", (request) => /^(blob|data):/.test(request.url()) || request.url().startsWith(url) || page.faults.push(`outside the prefix: ${request.url()}`));
  try {
    await signIn(page, token);
    await page.locator('[data-testid="connection"][data-state="live"]').waitFor({ state: "attached" });
    await act(page);
    assert.deepEqual(page.faults, []);
  } catch (error) {
    await screenshot(page, `failed-hosted-${Date.now()}`);
    throw error;
  } finally {
    await page.context().close();
  }
}

export function editorOf(page, label = "Code") {
  return page.getByRole("textbox", { name: label, exact: true });
}

/** Returns the text of an editor whose lines all fit into the window. */
export async function textOf(editor) {
  await editor.waitFor();
  return (await editor.locator(".cm-line").allTextContents()).join("\n");
}

/** Replaces a part of the editor's text. */
export async function rewrite(editor, from, to) {
  const text = await textOf(editor);
  assert.ok(text.includes(from), `${from} is not in ${text}`);
  await editor.fill(text.replace(from, () => to));
}

export function outputRecord(page, text) {
  return page.getByRole("list", { name: "Output records" }).getByText(text, { exact: true });
}
