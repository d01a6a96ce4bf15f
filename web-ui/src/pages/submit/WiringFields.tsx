/** The fields that only a WASI program has. */
import { NativeSelect, TextInput } from "@mantine/core";
import type { ChangeEvent } from "react";
import type { Wiring } from "./wiring";

const RECORD_SWITCHES = [
  { value: "", label: "Lines, or JSON in calls" },
  { value: "--text", label: "Strings in calls (--text)" },
  { value: "--binary", label: "Binary, as base64 (--binary)" },
  { value: "--binary-in", label: "Binary input only (--binary-in)" },
  { value: "--binary-out", label: "Binary output only (--binary-out)" },
];

export function WiringFields({ wiring, onChange }: { wiring: Wiring; onChange: (wiring: Wiring) => void }) {
  const bind = (name: keyof Wiring) => ({
    value: wiring[name],
    onChange: (event: ChangeEvent<HTMLInputElement | HTMLSelectElement>) => onChange({ ...wiring, [name]: event.currentTarget.value }),
  });
  return (
    <>
      <TextInput label="From" description="Files, a stream or a Kafka topic" placeholder="such as stream:orders" {...bind("from")} />
      <TextInput label="To" description="A directory, stream, topic or table" placeholder="such as stream:counts" {...bind("to")} />
      <TextInput label="Key" description="The JSON field that groups records" placeholder="none: keep no state" {...bind("key")} />
      <TextInput label="Time" description="The JSON field with the event time" placeholder="none" {...bind("time")} />
      <TextInput label="Window" description="tumbling:SIZE, sliding:SIZE:SLIDE or session:GAP" placeholder="such as tumbling:1min" {...bind("window")} />
      <NativeSelect label="Record format" description="How the program sees its records" data={RECORD_SWITCHES} {...bind("recordSwitch")} />
    </>
  );
}
