/** The fields for a version's arguments, variables and options. */
import { Checkbox, NumberInput, Textarea } from "@mantine/core";
import type { ReactElement } from "react";
import { joinArgs } from "../../format/args";
import { VariableFields } from "../../ui/VariableFields";
import { applyEdits, rebaseEdits, type Settings, type SettingsEdits, writeOptions } from "./settings";

interface SettingsFieldsProps {
  base: Settings;
  edits: SettingsEdits;
  onChange: (edits: SettingsEdits) => void;
}

export function SettingsFields({ base, edits: draft, onChange }: SettingsFieldsProps): ReactElement {
  const edits = rebaseEdits(base, draft);
  const edit = (changed: SettingsEdits) => onChange({ ...edits, ...changed });
  const isValid = applyEdits(base, edits) !== null;

  return (
    <>
      <Textarea label="Arguments" description="For a function or a WASI program, such as --from stream:in --to stream:out" autosize maxRows={10}
        spellCheck={false} value={edits.args ?? joinArgs(base.args)} onChange={(event) => edit({ args: event.currentTarget.value })} />
      <VariableFields variables={edits.variables ?? Object.entries(base.env)} onChange={(variables) => edit({ variables })} />
      <details>
        <summary className="small">More settings</summary>
        <div className="stack">
          <NumberInput label="Parallelism" min={1} allowDecimal={false} hideControls value={edits.parallelism ?? base.parallelism ?? ""}
            onChange={(parallelism) => edit({ parallelism })} />
          <Textarea label="Options" autosize minRows={2} spellCheck={false} value={edits.options ?? writeOptions(base.options)}
            error={!isValid && "Write one key=value per line."} onChange={(event) => edit({ options: event.currentTarget.value })} />
          <Checkbox label="Drop the state of operators that the new code does not have" checked={edits.dropsState ?? false}
            onChange={(event) => edit({ dropsState: event.currentTarget.checked })} />
        </div>
      </details>
    </>
  );
}
