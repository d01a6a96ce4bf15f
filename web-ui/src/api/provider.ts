/** Signs in through the identity provider: leaves for its page, and completes the sign-in when the browser is back. */
import { sendJson } from "./client";
import type { ProviderCode, ProviderRedirect, ProviderSignIn } from "./types";

const KEY = "millrace-sign-in";

/** What the tab keeps while the browser is away. */
interface Begun {
  state: string;
  verifier: string;
  hash: string;
}

function redirectUri(): string {
  return `${location.origin}${location.pathname}`;
}

export async function leaveForProvider(): Promise<void> {
  const { url, state, verifier } = await sendJson<ProviderRedirect>("POST", "/session/provider", { "redirect-uri": redirectUri() } satisfies ProviderSignIn);
  sessionStorage.setItem(KEY, JSON.stringify({ state, verifier, hash: location.hash } satisfies Begun));
  location.assign(url);
}

/** Completes a sign-in if the address has the provider's answer. Returns why it failed, or else null. */
export async function returnFromProvider(): Promise<string | null> {
  const answer = new URLSearchParams(location.search);
  const code = answer.get("code");
  if (code === null && !answer.has("error")) return null;
  const begun = JSON.parse(sessionStorage.getItem(KEY) ?? "null") as Begun | null;
  sessionStorage.removeItem(KEY);
  history.replaceState(null, "", `${location.pathname}${begun?.hash ?? ""}`);
  if (begun === null || answer.get("state") !== begun.state) return "This sign-in was not started in this tab. Try again.";
  if (code === null) return `The identity provider refused the sign-in: ${answer.get("error_description") ?? answer.get("error")}`;
  try {
    await sendJson("POST", "/session/code", { code, verifier: begun.verifier, "redirect-uri": redirectUri() } satisfies ProviderCode);
    return null;
  } catch (error) {
    return (error as Error).message;
  }
}
