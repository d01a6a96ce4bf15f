/** A text for another program, such as a command or a token, with a button that copies it. */
import { Button, CopyButton } from "@mantine/core";

export function Copyable({ text, what, testid }: { text: string; what: string; testid?: string }) {
  return (
    <div className="copyable">
      <code data-testid={testid}>{text}</code>
      {/* Pages without TLS have no clipboard. A click on the text selects it. */}
      {window.isSecureContext && (
        <CopyButton value={text}>
          {({ copied, copy }) => <Button variant="default" size="compact-xs" aria-label={`Copy ${what}`} onClick={copy}>{copied ? "Copied" : "Copy"}</Button>}
        </CopyButton>
      )}
    </div>
  );
}
