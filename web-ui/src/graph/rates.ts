/** Record rates on the edges of a graph. */
import type { FiguresEvent, JobPlan, VertexRates } from "../api/types";

/** Returns the records per second on the edge between two vertices; null if the figures do not determine it. */
export type EdgeRates = (from: string, to: string) => number | null;

/**
 * Returns the rates of a plan's edges. Events report a vertex's input rate for each producer. Polling gives only a
 * vertex's total input and output. With polling, an edge's rate is therefore known only if its consumer has one input
 * or its producer has one output.
 */
export function edgeRates(plan: JobPlan, figures: FiguresEvent | undefined): EdgeRates {
  const edges = plan.nodes.flatMap((node) => (node.inputs ?? []).map((input) => ({ from: input.id, to: node.id })));
  const [inputs, outputs, between] = [tally(edges, ({ to }) => to), tally(edges, ({ from }) => from), tally(edges, pair)];
  return (from, to) => {
    const [producer, reader] = [figures?.vertices[from], figures?.vertices[to]];
    const told = reader?.recordsInPerSecondFrom;
    // Parallel edges between two vertices are reported as one sum, so their own rates are unknown.
    if (told !== undefined) return between.get(pair({ from, to })) === 1 ? (told[from] ?? null) : null;
    if (inputs.get(to) === 1) return reader?.recordsInPerSecond ?? null;
    return outputs.get(from) === 1 ? (producer?.recordsOutPerSecond ?? null) : null;
  };
}

interface Ends {
  from: string;
  to: string;
}

function pair({ from, to }: Ends): string {
  return `${from} ${to}`;
}

/** Counts the edges by key. */
function tally(edges: readonly Ends[], keyOf: (edge: Ends) => string): Map<string, number> {
  const counts = new Map<string, number>();
  for (const key of edges.map(keyOf)) counts.set(key, (counts.get(key) ?? 0) + 1);
  return counts;
}

/** Returns an edge's line width, which grows with the logarithm of its rate. */
export function edgeWidth(rate: number | null): number {
  if (rate === null || rate < 1) return 1.4;
  return 1.6 + Math.min(3, Math.log10(rate) * 0.55);
}

/** Returns "busy" or "backpressured", whichever takes more of a vertex's time; null if both are below 10%. */
export function loadWord(figures: VertexRates | undefined): string | null {
  if (figures === undefined) return null;
  if (figures.backPressured >= 0.1 && figures.backPressured >= figures.busy) return "backpressured";
  return figures.busy >= 0.1 ? "busy" : null;
}
