/** Buttons for the remedies that a failure's text suggests. */
import { Button } from "@mantine/core";
import { type ReactElement, type ReactNode, useState } from "react";
import { parseFailure } from "../format/failure";
import { href } from "../router";
import { ActionButton } from "./ActionButton";
import { FormDialog } from "./FormDialog";

const FAILED_RECORDS_OPTION = "execution.failed-records";

interface RemediesProps {
  job: string;
  failure: string;
  /** Restarts the job from its last checkpoint with these additional options. */
  setOptions?: ((options: Record<string, string>) => Promise<void>) | undefined;
  /** Further buttons, which come first. */
  children?: ReactNode;
}

export function Remedies({ job, failure, setOptions, children }: RemediesProps): ReactElement {
  const [isSkipping, setSkipping] = useState(false);
  const remedy = parseFailure(failure).remedy ?? "";
  // A SQL job's remedy quotes the option and its value.
  const maySkip = setOptions !== undefined && remedy.replaceAll(/[' ]/g, "").includes(`${FAILED_RECORDS_OPTION}=skip`);
  const link = (label: string, path: string[]) => <Button component="a" variant="default" href={href(path)}>{label}</Button>;

  return (
    <div className="row remedies" role="group" aria-label="Remedies">
      {children}
      {maySkip && <ActionButton label="Skip bad records" least="developer" onClick={() => setSkipping(true)} />}
      {/`millrace (capture|failed)/.test(remedy) && link("Inspect the record", ["job", job, "failed-records"])}
      {remedy.includes("`millrace state") && link("Inspect the state", ["job", job, "state"])}
      {failure.startsWith("MR-QUOTA") && link("Show the quotas", ["account", "quotas"])}
      {isSkipping && setOptions !== undefined && (
        <FormDialog title="Skip bad records?" confirm="Skip them" danger send={() => setOptions({ [FAILED_RECORDS_OPTION]: "skip" })} onClose={() => setSkipping(false)}>
          <p>The job restarts from its last checkpoint. It continues without this record and any later ones that fail, and lists them as failed records.</p>
        </FormDialog>
      )}
    </div>
  );
}
