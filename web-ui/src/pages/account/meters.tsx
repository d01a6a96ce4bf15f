/** The amounts that a tenant is billed for, as columns of a table. */
import { Button } from "@mantine/core";
import type { UsedAmounts } from "../../api/types";
import { linkUrl } from "../../api/urls";
import { formatMetered } from "../../format/amounts";
import { formatBytes, formatCount } from "../../format/numbers";
import type { TableColumn } from "../../ui/Table";

/** Usage is saved every ten seconds. */
export const USAGE_POLL_MS = 10_000;

interface Meter {
  label: string;
  unit?: string;
  format?: (value: number) => string;
  /** Whether only a tenant has this amount, and not a job. */
  ofTenant?: boolean;
}

const METERS: Record<keyof UsedAmounts, Meter> = {
  "slot-seconds": { label: "Slots", unit: "s" },
  "processor-seconds": { label: "Code CPU", unit: "s" },
  "host-processor-seconds": { label: "Host CPU", unit: "s" },
  "compile-seconds": { label: "Compiler", unit: "s", ofTenant: true },
  "compile-processor-seconds": { label: "Compiler CPU", unit: "s", ofTenant: true },
  records: { label: "Records read", format: formatCount },
  bytes: { label: "Bytes read", format: formatBytes },
  "storage-writes": { label: "Storage writes", format: formatCount },
  "memory-gib-hours": { label: "Memory", unit: "GiB·h" },
  "live-state-gib-hours": { label: "State", unit: "GiB·h" },
  "state-gib-hours": { label: "Checkpoints", unit: "GiB·h" },
  "savepoint-gib-hours": { label: "Savepoints", unit: "GiB·h", ofTenant: true },
  "file-gib-hours": { label: "Files", unit: "GiB·h", ofTenant: true },
  "stream-gib-hours": { label: "Streams", unit: "GiB·h", ofTenant: true },
};

export function meterColumns(of: "tenant" | "job"): TableColumn<{ used: UsedAmounts }>[] {
  return Object.entries(METERS).filter(([, meter]) => of === "tenant" || !meter.ofTenant).map(([name, { label, unit, format = formatMetered }]) => ({
    label: unit === undefined ? label : `${label}, ${unit}`,
    numeric: true,
    cell: ({ used }) => format(used[name as keyof UsedAmounts] ?? 0),
  }));
}

export function CsvButton({ path, name }: { path: string; name: string }) {
  return <Button component="a" variant="default" href={linkUrl(path)} download={name}>Download CSV</Button>;
}
