/** Options of charts. Colours are read from the page when a chart is created, so other colours need a new chart. */
import uPlot from "uplot";

export type ChartColor = "accent" | "busy" | "pressed" | "idle" | "dim" | "bad" | "ok";

export interface ChartSeries {
  label: string;
  color: ChartColor;
  values: readonly (number | null)[];
  /** Filled to the axis. */
  area?: boolean;
  bars?: boolean;
  dashed?: boolean;
}

export interface ChartSpec {
  series: readonly ChartSeries[];
  format: (value: number | null) => string;
  /** Unit of the horizontal axis: seconds since 1970, or plain numbers. */
  axis: "time" | "number";
  /** Values are bytes: the axis counts in powers of two. */
  binary?: boolean;
  /** The vertical axis reaches at least this value. */
  maxAtLeast?: number;
}

const VARIABLES: Record<ChartColor, string> = {
  accent: "--m-accent", busy: "--m-busy", pressed: "--m-pressed", idle: "--m-line-strong", dim: "--m-dim", bad: "--m-bad", ok: "--m-ok",
};

/** Steps of axes: whole numbers, and powers of two. */
const DECIMAL = [1, 2, 5].flatMap((step) => [0, 1, 2, 3, 4, 5, 6].map((power) => step * 10 ** power)).sort((a, b) => a - b);
const BINARY = Array.from({ length: 45 }, (_, power) => 2 ** power);

/** Tick intervals of a time axis, in seconds, up to a day. */
const SECONDS = [1, 2, 5, 10, 15, 30, 60, 120, 300, 600, 900, 1_800, 3_600, 7_200, 21_600, 43_200, 86_400];

/** Minimum length of a time axis, in seconds: a new chart fills up from its right end. */
const TIME_S_MIN = 60;

const FONT = "11px system-ui, sans-serif";

export function optionsOf(spec: ChartSpec, width: number, height: number): uPlot.Options {
  const style = getComputedStyle(document.documentElement);
  const color = (name: string) => style.getPropertyValue(name).trim();
  const look: uPlot.Axis = {
    stroke: color("--m-dim"),
    font: FONT,
    grid: { stroke: color("--m-line"), width: 1 },
    ticks: { show: false },
    border: { show: false },
  };
  const series = spec.series.map((one): uPlot.Series => {
    const stroke = color(VARIABLES[one.color]);
    return {
      label: one.label,
      stroke,
      width: one.bars ? 0 : 1.6,
      // A single value has no line, so it is shown as a point.
      points: { show: (plot: uPlot) => plot.data[0].length === 1, size: 6, fill: stroke },
      spanGaps: false,
      ...(one.area ? { fill: `${stroke}26` } : {}),
      ...(one.dashed ? { dash: [4, 4] } : {}),
      ...(one.bars ? { fill: stroke, paths: bars() } : {}),
      value: (_: uPlot, value: number | null) => spec.format(value),
    };
  });
  return {
    width,
    height,
    // Leaves room for the last label, which may overhang the right edge by half its width.
    padding: [8, spec.axis === "time" ? 26 : 8, 0, 0],
    legend: { show: false },
    cursor: { y: false, points: { size: 6 } },
    scales: {
      // Leaves room for the full width of the first and last bars.
      x: spec.axis === "time" ? { time: true, range: (_: uPlot, min: number, max: number) => [Math.min(min, max - TIME_S_MIN), max] } : { time: false, range: (_: uPlot, min: number, max: number) => [min - 0.6, max + 0.6] },
      y: { range: (_: uPlot, __: number, max: number) => [0, Math.max(max * 1.08, spec.maxAtLeast ?? 0) || 1] },
    },
    axes: [
      { ...look, size: 26, gap: 8, space: 70, ...(spec.axis === "time" ? { incrs: SECONDS, values: times } : { incrs: DECIMAL }) },
      { ...look, size: 62, space: 30, ...(spec.binary ? { incrs: BINARY } : {}), values: (_: uPlot, ticks: number[]) => ticks.map((tick) => asTick(spec.format(tick))) },
    ],
    series: [{}, ...series],
  };
}

function bars(): uPlot.Series.PathBuilder {
  const build = uPlot.paths.bars;
  return build === undefined ? () => null : build({ size: [0.7, 24, 2] });
}

/** Drops trailing zeros from a tick label: "32.0 KiB/s" → "32 KiB/s". */
function asTick(figure: string): string {
  return figure.replace(/\.0+(?= |$)/, "");
}

function times(_: uPlot, ticks: number[]): string[] {
  const two = (value: number) => String(value).padStart(2, "0");
  return ticks.map((tick) => {
    const date = new Date(tick * 1_000);
    return `${two(date.getHours())}:${two(date.getMinutes())}:${two(date.getSeconds())}`;
  });
}
