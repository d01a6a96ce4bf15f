/** Appends records to a stream. Posting again after a failure is harmless: the request keeps its `Idempotency-Key`. */
import { Button, Checkbox, Textarea } from "@mantine/core";
import { useMutation } from "@tanstack/react-query";
import { useState } from "react";
import { useRefresh } from "../../api/queries";
import { append, contentTypeOf, newIdempotencyKey, receiptOf } from "../../api/streams";

interface Draft {
  text: string;
  isJson: boolean;
  key: string;
}

function draftOf(text: string, isJson: boolean): Draft {
  return { text, isJson, key: newIdempotencyKey() };
}

export function PostBox({ stream }: { stream: string }) {
  const refresh = useRefresh();
  const [draft, setDraft] = useState(() => draftOf("", false));
  const posting = useMutation({
    mutationFn: (sent: Draft) => append(stream, sent.text, { "content-type": contentTypeOf(sent.isJson), "idempotency-key": sent.key }),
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
        minRows={4} maxRows={12} value={draft.text} error={posting.error?.message}
        onChange={(event) => setDraft(draftOf(event.currentTarget.value, draft.isJson))} />
      <Checkbox label="The text is one JSON value" checked={draft.isJson} onChange={(event) => setDraft(draftOf(draft.text, event.currentTarget.checked))} />
      <div className="row">
        <Button type="submit" loading={posting.isPending} disabled={draft.text === ""}>Post</Button>
        <span className="dim small" role="status">{posting.data !== undefined && receiptOf(posting.data)}</span>
      </div>
    </form>
  );
}
