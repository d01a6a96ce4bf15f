/** What each starter needs besides its code: an event to try it with, and its settings. */
import type { StreamSettings } from "../../api/types";
import type { StreamEvent } from "../deployments/activity/event";
import type { Topic } from "./topics";

export interface Setup {
  event: StreamEvent;
  /** The records of its test. */
  sample: string[];
  env?: Record<string, string>;
  /** The settings of its input stream. */
  stream?: StreamSettings;
  /** What to change before real use. */
  note?: string;
}

function ofRecords(first: string, ...others: string[]): Setup {
  return { event: { body: first, headers: {} }, sample: [first, ...others] };
}

/** The signature is the HMAC-SHA256 of the body, with the example's secret as its key. */
const SIGNED: StreamEvent = { body: '{"action": "paid"}', headers: { "x-signature": "283abfe5398cd6e05db7e20e3235636a2293d9576f35f9da391c290413a39e9d" } };
const FORGED: StreamEvent = { body: '{"action": "refunded"}', headers: { "x-signature": "forged" } };

export const SETUPS: Record<Topic["id"], Setup> = {
  totals: ofRecords('{"item": "tea", "amount": 2}', '{"item": "milk", "amount": 1}', '{"item": "tea", "amount": 3}'),
  window: ofRecords('{"page": "/pricing"}', '{"page": "/docs"}', '{"page": "/pricing"}'),
  silence: ofRecords('{"device": "pump-1"}', '{"device": "pump-2"}'),
  webhook: {
    event: SIGNED,
    sample: [JSON.stringify(SIGNED), JSON.stringify(FORGED)],
    env: { HOOK_SECRET: "example-secret" },
    stream: { format: "json", headers: ["x-signature"] },
    note: "Everybody knows the example's secret. Before you connect a real sender, store your own under Account, and set HOOK_SECRET to ${secret:NAME}.",
  },
  api: {
    ...ofRecords('{"customer": "ada"}'),
    note: "Replace https://api.example.com with your API. A job can reach it once an admin has granted its origin to your tenant.",
  },
};
