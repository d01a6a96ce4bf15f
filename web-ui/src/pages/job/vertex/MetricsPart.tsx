/** Metrics of a vertex over time, aggregated over its subtasks, including those of the sandbox. */
import { SegmentedControl } from "@mantine/core";
import { useState } from "react";
import { MetricCharts } from "../../../ui/MetricCharts";
import { type PartProps, vertexPath } from "./path";

/** Metrics shown first. */
const WANTED = [
  "sandbox.cpuTimeMs", "sandbox.linearMemory", "numRecordsInPerSecond", "numRecordsOutPerSecond", "busyTimeMsPerSecond",
  "backPressuredTimeMsPerSecond", "sandbox.traps", "numRecordsIn", "numRecordsOut",
];

type Aggregation = "sum" | "avg" | "max";

export function MetricsPart(props: PartProps) {
  const [aggregation, setAggregation] = useState<Aggregation>("sum");
  return (
    <>
      <div className="partline row">
        <span className="dim small" id="over-subtasks">Aggregate over subtasks</span>
        <SegmentedControl size="xs" aria-labelledby="over-subtasks" value={aggregation} onChange={(value) => setAggregation(value as Aggregation)}
          data={[{ value: "sum", label: "sum" }, { value: "avg", label: "average" }, { value: "max", label: "largest" }]} />
      </div>
      <MetricCharts key={aggregation} path={vertexPath(props, "/subtasks/metrics")} wanted={WANTED} aggregation={aggregation} what="Metrics" />
    </>
  );
}
