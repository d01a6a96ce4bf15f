/** The tenant's quotas, and its usage by day. The chart is plain HTML, so that the first page loads no chart library. */
import { type ReactElement, useState } from "react";
import { usePath } from "../../api/queries";
import type { DailyUsage, QuotaUse, UsedAmounts } from "../../api/types";
import { pathOf } from "../../api/urls";
import { formatMetered } from "../../format/amounts";
import { formatBytes, formatCount } from "../../format/numbers";
import { Link } from "../../router";
import { Meter, Panel } from "../../ui/parts";
import { Shown } from "../../ui/states";
import { lastDays, processorSeconds } from "./days";

const DAYS_SHOWN = 30;

/** Usage is saved every ten seconds. */
const POLL_MS = 10_000;

interface Measure {
  label: string;
  valueOf: (used: UsedAmounts) => number;
  format: (value: number) => string;
}

const RECORDS: Measure = { label: "Records read", valueOf: ({ records }) => records, format: formatCount };
const PROCESSOR: Measure = { label: "CPU time", valueOf: processorSeconds, format: (seconds) => `${formatMetered(seconds)} s` };

export function Usage({ tenant, quotas }: { tenant: string; quotas: readonly QuotaUse[] }): ReactElement {
  const found = usePath<DailyUsage>(pathOf("tenants", tenant, "usage", "days"), { pollMs: POLL_MS });
  return (
    <Panel title="Usage and quotas" testid="usage" aside={<Link to={["account", "usage"]} className="small">Details</Link>}>
      <div className="stack">
        <Shown of={found} what="Usage">
          {(usage) => [RECORDS, PROCESSOR].map((measure) => <ByDay key={measure.label} usage={usage} measure={measure} />)}
        </Shown>
        {quotas.map((quota) => <Quota key={quota.quota} {...quota} />)}
      </div>
    </Panel>
  );
}

function Quota({ quota, used, limit, "is-bytes": isBytes }: QuotaUse): ReactElement | null {
  if (used == null || limit == null) return null;

  const format = isBytes ? formatBytes : formatCount;
  const isReached = used >= limit;
  const text = `${format(used)} of ${format(limit)}${isReached ? ", quota reached" : ""}`;
  return <Meter label={quota} share={isReached ? 1 : used / limit} text={text} />;
}

function ByDay({ usage, measure: { label, valueOf, format } }: { usage: DailyUsage; measure: Measure }): ReactElement {
  const [pointedAt, setPointedAt] = useState<number | null>(null);
  const days = lastDays(usage.days, DAYS_SHOWN, Date.now(), valueOf);
  const highest = Math.max(...days.map(({ value }) => value));
  const total = days.reduce((sum, { value }) => sum + value, 0);
  const chosen = days[pointedAt ?? DAYS_SHOWN - 1];

  return (
    <figure className="byday">
      <figcaption>
        <span className="dim">{label}</span>
        <span><span className="dim">{pointedAt === null ? "today" : chosen?.day}</span> {format(chosen?.value ?? 0)}</span>
      </figcaption>
      <div role="img" aria-label={`${label} by day: ${format(total)} in ${DAYS_SHOWN} days`} onPointerLeave={() => setPointedAt(null)}>
        {days.map(({ day, value }, index) => (
          <span key={day} onPointerEnter={() => setPointedAt(index)}>
            {value > 0 && <i style={{ height: `${(value / highest) * 100}%` }} />}
          </span>
        ))}
      </div>
      <span className="dim small">{format(total)} in {DAYS_SHOWN} days, by day in UTC</span>
    </figure>
  );
}
