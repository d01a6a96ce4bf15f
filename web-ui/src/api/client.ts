/**
 * Sends requests to the cluster. Every failure becomes an ApiError: with the status and the server's message, or with
 * status 0 if there was no answer.
 */
import { reportAnswer, reportSilence } from "../live/status";
import { ApiError, errorOf } from "./errors";
import { CHOSEN_TENANT } from "./tenant";
import { requestUrl, tenantHeaders } from "./urls";

/** How long an answer may take; peeks wait up to 5 s for records. */
const ANSWER_MS_MAX = 20_000;

/**
 * Timeout of requests that change something: large bundles take a while to upload, and are compiled before they are
 * planned or run.
 */
const CHANGE_MS_MAX = 5 * 60_000;

type Change = "POST" | "PUT" | "PATCH" | "DELETE";

/** Returns the response if it reports success. */
export async function request(method: "GET" | Change, path: string, body?: BodyInit, headers?: Record<string, string>,
  timeoutMs = method === "GET" ? ANSWER_MS_MAX : CHANGE_MS_MAX): Promise<Response> {
  const url = requestUrl(path);
  // The session has to say whose it is, even if that is no longer the page's tenant.
  const tenant = path === "/session" ? tenantHeaders(CHOSEN_TENANT) : tenantHeaders();

  let response: Response;
  try {
    response = await fetch(url, {
      method,
      signal: AbortSignal.timeout(timeoutMs),
      headers: { ...tenant, ...headers },
      ...(body === undefined ? {} : { body }),
    });
  } catch (cause) {
    reportSilence();
    const late = cause instanceof DOMException && cause.name === "TimeoutError";
    throw new ApiError(0, late ? "The cluster did not answer in time." : "The cluster cannot be reached.");
  }
  const error = response.ok ? null : errorOf(response.status, await response.text().catch(() => ""));
  if (error?.isUnreachable) reportSilence();
  else reportAnswer();
  if (error !== null) throw error;
  return response;
}

export async function getJson<T>(path: string): Promise<T> {
  return (await (await request("GET", path)).json()) as T;
}

export async function getText(path: string, timeoutMs?: number): Promise<string> {
  return await (await request("GET", path, undefined, undefined, timeoutMs)).text();
}

export async function sendJson<T>(method: Change, path: string, body?: unknown): Promise<T> {
  const response = body === undefined
    ? await request(method, path)
    : await request(method, path, JSON.stringify(body), { "content-type": "application/json" });
  const text = await response.text();
  return (text === "" ? {} : JSON.parse(text)) as T;
}

export async function sendForm<T>(path: string, form: FormData): Promise<T> {
  return (await (await request("POST", path, form)).json()) as T;
}
