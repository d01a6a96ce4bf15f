/** How a job was submitted: its restart strategy, arguments, variables, options. */
import { usePath } from "../../api/queries";
import type { JobConfig, JobDetails } from "../../api/types";
import { joinArgs } from "../../format/args";
import { formatDateTime } from "../../format/times";
import { Capabilities } from "../../ui/Capabilities";
import { KeyValues, Panel } from "../../ui/parts";
import { Notice, Shown } from "../../ui/states";
import { RescalesPanel } from "./RescalesPanel";

export function ConfigTab({ job }: { job: JobDetails }) {
  const found = usePath<JobConfig>(`/jobs/${job.jid}/config`, { pollMs: false });
  return (
    <Shown of={found} what="Configuration">
      {(config) => {
        const execution = config["execution-config"];
        const args = config["program-args-list"] ?? [];
        const variables = Object.entries(config.env ?? {});
        const options = Object.entries(execution["user-config"]).filter(([key]) => key !== "program-args").sort(([a], [b]) => (a < b ? -1 : 1));
        return (
          <div className="grid" style={{ "--column": "380px" } as React.CSSProperties}>
            <Panel title="Execution">
              <KeyValues entries={[
                ["Upload", <code key="upload" className="wrap-anywhere">{job["jar-id"] ?? "–"}</code>],
                ["Restart strategy", execution["restart-strategy"]],
                ["Parallelism", String(execution["job-parallelism"])],
                ["Scheduler", job.schedulerType.toLowerCase()],
                ["Submitted", formatDateTime(job["start-time"])],
              ]} />
            </Panel>
            <Panel title="Arguments">
              {args.length === 0 ? <Notice title="No arguments" /> : <p className="args">{joinArgs(args)}</p>}
            </Panel>
            {variables.length > 0 && (
              <Panel title="Environment variables">
                <KeyValues entries={variables.map(([name, value]) => [name, <code key={name}>{value}</code>])} />
              </Panel>
            )}
            {config.capabilities !== undefined && config.capabilities.length > 0 && (
              <Panel title="Requested capabilities">
                <Capabilities asked={config.capabilities} granted={config["granted-capabilities"] ?? []} />
              </Panel>
            )}
            <RescalesPanel job={job} />
            <Panel title="Options of this job">
              {options.length === 0
                ? <Notice title="No options">The options of the cluster apply.</Notice>
                : <KeyValues entries={options.map(([key, value]) => [key, <code key={key}>{value}</code>])} />}
            </Panel>
          </div>
        );
      }}
    </Shown>
  );
}
