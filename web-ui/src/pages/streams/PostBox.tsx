/** Appends records to a stream. Posting again after a failure is harmless: the request keeps its `Idempotency-Key`. */
import { Button, Checkbox, Textarea } from "@mantine/core";
import { useMutation } from "@tanstack/react-query";
import { useState } from "react";
import { request } from "../../api/client";
import { useRefresh } from "../../api/queries";
import type { Appended } from "../../api/types";
import { pathOf } from "../../api/urls";

interface Draft {
  text: string;
  isJson: boolean;
  key: string;
}

/** `crypto.randomUUID` exists only on pages with TLS. */
function draftOf(text: string, isJson: boolean): Draft {
  return { text, isJson, key: crypto.getRandomValues(new Uint32Array(4)).join("-") };
}

async function append(stream: string, { text, isJson, key }: Draft): Promise<Appended> {
  const headers = { "content-type": isJson ? "application/json" : "text/plain; charset=utf-8", "idempotency-key": key };
  return (await (await request("POST", pathOf("streams", stream), text, headers)).json()) as Appended;
}

interface PostBoxProps {
  stream: string;
  /** The text that the box begins with. */
  example?: string;
  /** Whether to offer lines only. */
  plain?: boolean;
  disabled?: boolean;
}

export function PostBox({ stream, example = "", plain = false, disabled = false }: PostBoxProps) {
  const refresh = useRefresh();
  const [draft, setDraft] = useState(() => draftOf(example, false));
  const posting = useMutation({
    mutationFn: (sent: Draft) => append(stream, sent),
    onSuccess: (_, sent) => {
      // Keeps what the user has typed meanwhile.
      setDraft((now) => (now === sent ? draftOf("", now.isJson) : now));
      void refresh();
    },
  });
  return (
    <form className="stack" onSubmit={(event) => {
      event.preventDefault();
      posting.mutate(draft);
    }}>
      <Textarea aria-label="Records to post" placeholder={draft.isJson ? "One JSON value" : "One record on each line"} classNames={{ input: "mono" }} autosize
        minRows={plain ? 2 : 4} maxRows={12} disabled={disabled} value={draft.text} error={posting.error?.message}
        onChange={(event) => setDraft(draftOf(event.currentTarget.value, draft.isJson))} />
      {!plain && <Checkbox label="The text is one JSON value" checked={draft.isJson} onChange={(event) => setDraft(draftOf(draft.text, event.currentTarget.checked))} />}
      <div className="row">
        <Button type="submit" loading={posting.isPending} disabled={disabled || draft.text === ""}>Post</Button>
        <span className="dim small" role="status">{posting.data !== undefined && receiptOf(posting.data)}</span>
      </div>
    </form>
  );
}

function receiptOf({ first, next }: Appended): string {
  if (next === first) return "The text has no record.";
  return next - first === 1 ? `Stored as record ${first}.` : `Stored as records ${first} to ${next - 1}.`;
}
