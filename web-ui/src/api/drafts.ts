/**
 * What the user has typed and not yet deployed. A draft survives a reload, because it is in the tab's session storage.
 *
 * Invariants: a draft's key names its tenant and role, and signing out deletes the drafts of all tabs.
 */
import { useState } from "react";
import { useSession } from "./session";
import type { SessionInfo } from "./types";

const SIGN_OUT_CHANNEL = "millrace-sign-out";

const DRAFT_PREFIX = "millrace-draft-";
const SIGN_OUT_TIME = "millrace-signed-out-at";

/** A tab that was showing another site has missed the message about a sign-out. Its drafts then have an older prefix. */
function currentPrefix(): string {
  let time: string | null = null;
  try {
    time = localStorage.getItem(SIGN_OUT_TIME + location.pathname);
  } catch {
    // A browser that refuses storage keeps no drafts either.
  }
  return `${DRAFT_PREFIX}${location.pathname}#${time}/`;
}

function keyOf(session: SessionInfo | undefined, name: string): string {
  return `${currentPrefix()}${session?.tenant}/${session?.role}/${name}`;
}

function deleteSignedOutDrafts(): void {
  const isSignedOut = (key: string) => key.startsWith(`${DRAFT_PREFIX}${location.pathname}#`) && !key.startsWith(currentPrefix());
  try {
    for (const key of Object.keys(sessionStorage).filter(isSignedOut)) sessionStorage.removeItem(key);
  } catch {
    // As above.
  }
}

function read<T>(key: string): T | null {
  try {
    return JSON.parse(sessionStorage.getItem(key) ?? "null") as T | null;
  } catch {
    return null;
  }
}

/** Returns false if the browser refuses, as it does when the storage is full. */
function write(key: string, value: unknown): boolean {
  try {
    sessionStorage.removeItem(key);
    if (value !== null) sessionStorage.setItem(key, JSON.stringify(value));
    return true;
  } catch {
    return false;
  }
}

export interface Draft<T> {
  /** Null until the user has changed something. */
  value: T | null;
  /** Whether it would survive a reload. */
  isStored: boolean;
  /** Null deletes the draft. */
  set: (value: T | null) => void;
  /** Returns the stored draft. Like `set`, this also works after the page was left, or opened again. */
  latest: () => T | null;
}

/** A component whose `name` can change needs it in its `key`. */
export function useDraft<T>(name: string): Draft<T> {
  const key = keyOf(useSession().data, name);
  const [state, setState] = useState(() => ({ value: read<T>(key), isStored: true }));
  const set = (value: T | null) => setState({ value, isStored: write(key, value) });
  return { ...state, set, latest: () => read<T>(key) };
}

/** Returns a function that leaves a draft for another page. */
export function useDraftWriter(): (name: string, value: unknown) => void {
  const session = useSession().data;
  return (name, value) => void write(keyOf(session, name), value);
}

/** Loads the page again, so that the next user finds nothing of this one. */
function forgetUser(): void {
  sessionStorage.clear();
  location.replace(location.pathname);
}

export function forgetUserInAllTabs(): void {
  try {
    localStorage.setItem(SIGN_OUT_TIME + location.pathname, `${Date.now()}`);
  } catch {
    // The open tabs still get the message.
  }

  // oxlint-disable-next-line unicorn/require-post-message-target-origin -- A channel has no target origin.
  new BroadcastChannel(SIGN_OUT_CHANNEL).postMessage(location.pathname);
  forgetUser();
}

/** Several clusters may share an origin, each below its own path. */
export function followSignOuts(): void {
  deleteSignedOutDrafts();

  // The Back button may bring the page back without loading it.
  const prefixAtLoad = currentPrefix();
  addEventListener("pageshow", () => {
    if (currentPrefix() !== prefixAtLoad) forgetUser();
  });

  new BroadcastChannel(SIGN_OUT_CHANNEL).addEventListener("message", ({ data }) => {
    if (data === location.pathname) forgetUser();
  });
}
