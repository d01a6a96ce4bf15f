/**
 * What the user has typed and not yet deployed. A draft survives a reload, because it is in the tab's session storage.
 *
 * Invariants: a draft's key names its tenant, and signing out deletes the drafts of all open tabs.
 */
import { useState } from "react";
import { useSession } from "./session";

const SIGN_OUT_CHANNEL = "millrace-sign-out";

function keyOf(tenant: string | undefined, name: string): string {
  return `millrace-draft-${tenant}/${name}`;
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
}

/** A component whose `name` can change needs it in its `key`. */
export function useDraft<T>(name: string): Draft<T> {
  const key = keyOf(useSession().data?.tenant, name);
  const [state, setState] = useState(() => ({ value: read<T>(key), isStored: true }));
  return { ...state, set: (value) => setState({ value, isStored: write(key, value) }) };
}

/** Returns a function that leaves a draft for another page. */
export function useDraftWriter(): (name: string, value: unknown) => void {
  const tenant = useSession().data?.tenant;
  return (name, value) => void write(keyOf(tenant, name), value);
}

/** Loads the page again, so that the next user finds nothing of this one. */
function forgetUser(): void {
  sessionStorage.clear();
  location.replace(location.pathname);
}

export function forgetUserInAllTabs(): void {
  // oxlint-disable-next-line unicorn/require-post-message-target-origin -- A channel has no target origin.
  new BroadcastChannel(SIGN_OUT_CHANNEL).postMessage(location.pathname);
  forgetUser();
}

/** Several clusters may share an origin, each below its own path. */
export function followSignOuts(): void {
  new BroadcastChannel(SIGN_OUT_CHANNEL).addEventListener("message", ({ data }) => {
    if (data === location.pathname) forgetUser();
  });
}
