/** Buttons for what a failure's remedy recommends. */
import { Button } from "@mantine/core";
import { type ReactElement, type ReactNode, useState } from "react";
import { href } from "../router";
import { ActionButton } from "./ActionButton";
import { FormDialog } from "./FormDialog";

const FAILED_RECORDS_OPTION = "execution.failed-records";

interface RemediesProps {
  job: string;
  failure: string;
  remedyCodes: readonly string[] | undefined;
  /** Restarts the job from its last checkpoint with these additional options. */
  setOptions?: ((options: Record<string, string>) => Promise<void>) | undefined;
  /** Further buttons, which come first. */
  children?: ReactNode;
}

export function Remedies({ job, failure, remedyCodes = [], setOptions, children }: RemediesProps): ReactElement {
  const [isSkipping, setSkipping] = useState(false);
  const maySkip = setOptions !== undefined && remedyCodes.includes("skip-failed-records");
  const link = (label: string, path: string[]) => <Button component="a" variant="default" href={href(path)}>{label}</Button>;

  return (
    <div className="row remedies" role="group" aria-label="Remedies">
      {children}
      {maySkip && <ActionButton label="Skip bad records" least="developer" onClick={() => setSkipping(true)} />}
      {remedyCodes.includes("inspect-record") && link("Inspect the record", ["job", job, "failed-records"])}
      {remedyCodes.includes("inspect-state") && link("Inspect the state", ["job", job, "state"])}
      {failure.startsWith("MR-QUOTA") && link("Show the quotas", ["account", "quotas"])}
      {isSkipping && setOptions !== undefined && (
        <FormDialog title="Skip bad records?" confirm="Skip them" danger send={() => setOptions({ [FAILED_RECORDS_OPTION]: "skip" })} onClose={() => setSkipping(false)}>
          <p>The job restarts from its last checkpoint. It continues without this record and any later ones that fail, and lists them as failed records.</p>
        </FormDialog>
      )}
    </div>
  );
}
