/** Sends an event to a job's input. Sending again after a failure is harmless: the request keeps its `Idempotency-Key`. */
import { Button, Textarea, TextInput } from "@mantine/core";
import { useMutation } from "@tanstack/react-query";
import { type ReactElement, useRef } from "react";
import { DEPLOYMENT_POLL_MS } from "../../../api/deployments";
import { useDraft } from "../../../api/drafts";
import { usePath } from "../../../api/queries";
import { useSession } from "../../../api/session";
import { append, newIdempotencyKey, receiptOf } from "../../../api/streams";
import { CHOSEN_TENANT } from "../../../api/tenant";
import type { StreamList } from "../../../api/types";
import { pathOf, publicUrl, tenantHeaders } from "../../../api/urls";
import { Copyable } from "../../../ui/Copyable";
import { Panel } from "../../../ui/parts";
import { curlCommand, eventDraftName, headersOf, isBrokenJson, type StreamEvent } from "./event";

const EXAMPLE_BODY = '{"id": 1}';

export function SendBox({ stream }: { stream: string }): ReactElement {
  const draft = useDraft<StreamEvent>(eventDraftName(stream));
  const event = draft.value ?? { body: "", headers: {} };
  const settings = usePath<StreamList>("/streams", { pollMs: DEPLOYMENT_POLL_MS }).data?.streams.find(({ name }) => name === stream);
  const headerNames = (settings?.headers ?? []).map((name) => name.toLowerCase());

  const key = useRef(newIdempotencyKey());
  const sending = useMutation({
    mutationFn: () => append(stream, event.body, { ...headersOf(event), "idempotency-key": key.current }),
    onSuccess: () => {
      key.current = newIdempotencyKey();
    },
  });
  const edit = (changed: Partial<StreamEvent>) => {
    key.current = newIdempotencyKey();
    draft.set({ ...event, ...changed });
    if (!sending.isPending) sending.reset();
  };

  const isBroken = isBrokenJson(event.body);
  const needsToken = useSession().data?.authentication ?? false;
  const shown = { ...event, body: event.body || EXAMPLE_BODY };
  const command = curlCommand(publicUrl(pathOf("streams", stream)), { ...tenantHeaders(CHOSEN_TENANT), ...headersOf(shown) }, shown.body, needsToken);

  return (
    <Panel title="Send an event">
      <div className="halves sendbox">
        <form className="stack" onSubmit={(submitted) => {
          submitted.preventDefault();
          sending.mutate();
        }}>
          <Textarea aria-label="Event" placeholder={EXAMPLE_BODY} classNames={{ input: "mono" }} autosize minRows={2} maxRows={10} spellCheck={false}
            value={event.body} error={sending.error?.message} onChange={({ currentTarget }) => edit({ body: currentTarget.value })} />
          {headerNames.map((name) => (
            <TextInput key={name} label={`Header ${name}`} classNames={{ input: "mono" }} value={event.headers[name] ?? ""}
              onChange={({ currentTarget }) => edit({ headers: { ...event.headers, [name]: currentTarget.value } })} />
          ))}
          {isBroken && <p className="banner tone-warn" role="status">This is not valid JSON. A job that reads JSON will fail on it.</p>}
          <div className="row">
            <Button type="submit" loading={sending.isPending} disabled={event.body === ""}>{isBroken ? "Send as text" : "Send"}</Button>
            <span className="dim small" role="status">{sending.data !== undefined && receiptOf(sending.data)}</span>
          </div>
        </form>
        <Copyable what="the command to send this event" text={command} testid="curl" />
      </div>
    </Panel>
  );
}
