/** Edits a job's environment variables. Each value has its own field, so that it needs no quoting. */
import { Button, CloseButton, Group, Input, Stack, Textarea, TextInput } from "@mantine/core";

export type Variable = [name: string, value: string];

/** Returns the field `env` of a request, without the rows that are still blank. */
export function envOf(variables: Variable[]): Record<string, string> {
  const filled = variables.filter(([name, value]) => name !== "" || value !== "");
  return Object.fromEntries(filled.map(([name, value]) => [name.trim(), value]));
}

/** A text area turns CRLF into LF, which would change every line of a value in which the user edits one. */
function withLineBreaksOf(before: string, edited: string): string {
  const hasOnlyCrlf = before.includes("\r\n") && !/(^|[^\r])\n/.test(before);
  return hasOnlyCrlf ? edited.replaceAll("\n", "\r\n") : edited;
}

export function VariableFields({ variables, onChange }: { variables: Variable[]; onChange: (variables: Variable[]) => void }) {
  const replace = (index: number, changed: Variable) => onChange(variables.map((variable, at) => (at === index ? changed : variable)));
  return (
    <Stack className="wide" gap={6} role="group" aria-label="Environment variables">
      <div>
        <Input.Label size="xs" labelElement="div">Environment variables</Input.Label>
        <Input.Description size="xs">{"In a value, ${secret:NAME} stands for one of your secrets"}</Input.Description>
      </div>
      {variables.map(([name, value], index) => (
        <Group key={index} gap={6} wrap="nowrap" align="start">
          <TextInput flex={1} aria-label={`Name of variable ${index + 1}`} placeholder="NAME" value={name} onChange={(event) => replace(index, [event.currentTarget.value, value])} />
          <Textarea flex={2} aria-label={`Value of variable ${index + 1}`} placeholder="value" autosize maxRows={4} value={value} onChange={(event) => replace(index, [name, withLineBreaksOf(value, event.currentTarget.value)])} />
          <CloseButton aria-label={`Remove variable ${index + 1}`} onClick={() => onChange(variables.filter((_, at) => at !== index))} />
        </Group>
      ))}
      <div><Button variant="default" onClick={() => onChange([...variables, ["", ""]])}>Add a variable</Button></div>
    </Stack>
  );
}
