/** Dialogs that change a stream's retention, and delete it. */
import { TextInput } from "@mantine/core";
import { useState } from "react";
import { sendJson } from "../../api/client";
import type { StreamInfo, StreamSettings } from "../../api/types";
import { pathOf } from "../../api/urls";
import { readSpan, writeSpan } from "../../format/amounts";
import { href, navigate } from "../../router";
import { FormDialog } from "../../ui/FormDialog";

export function RetentionDialog({ stream, onClose }: { stream: StreamInfo; onClose: () => void }) {
  const [text, setText] = useState(writeSpan(stream["retention-ms"]));
  const ms = readSpan(text);
  const send = () => sendJson("PATCH", pathOf("streams", stream.name), { "retention-ms": ms ?? 0 } satisfies StreamSettings);
  return (
    <FormDialog title="Change the retention?" confirm="Change the retention" disabled={ms === null} send={send} onClose={onClose}>
      <TextInput label="Keep records for" description="Such as 30 min, 12 h or 7 d" value={text} error={ms === null && "Write a number and a unit: s, min, h or d."}
        data-autofocus onChange={(event) => setText(event.currentTarget.value)} />
      <p>Older records of <strong>{stream.name}</strong> are deleted. A job that has not read them yet fails.</p>
    </FormDialog>
  );
}

export function DeleteDialog({ name, onClose }: { name: string; onClose: () => void }) {
  const send = async () => {
    await sendJson("DELETE", pathOf("streams", name));
    navigate(href(["streams"]));
  };
  return (
    <FormDialog title="Delete the stream?" confirm="Delete the stream" danger send={send} onClose={onClose}>
      <p>All records of <strong>{name}</strong> are permanently deleted, and jobs that read it fail. The next post to this name creates a new stream.</p>
    </FormDialog>
  );
}
