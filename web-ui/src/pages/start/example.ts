/** The example of the first steps: a job without code that copies one stream to another. */
import { getJson } from "../../api/client";
import { runBundle, uploadBundle } from "../../api/operations";
import type { BundleList } from "../../api/types";
import { zip } from "./zip";

export const EXAMPLE = { job: "first-steps", input: "example-in", output: "example-out" } as const;

const FILE = `${EXAMPLE.job}.mrb`;

const MANIFEST = `[application]
name = "${EXAMPLE.job}"
version = "1"

[graph]
name = "${EXAMPLE.job}"

[graph.nodes.read]
native-source = { connector = "stream", options = { name = "${EXAMPLE.input}" } }

[graph.nodes.write]
native-sink = { connector = "stream", options = { name = "${EXAMPLE.output}" } }

[[graph.edges]]
from = "read"
to = "write"
partitioning = "forward"
format = "raw"
`;

/** Uploads the bundle only once, since bundles have a quota. */
export async function runExample(): Promise<void> {
  const known = (await getJson<BundleList>("/jars")).files.find(({ name }) => name === FILE);
  const bundle = known?.id ?? await uploadBundle(new File([zip("millrace.toml", MANIFEST)], FILE));
  await runBundle(bundle, { parallelism: 1, flinkConfiguration: { "execution.checkpointing.interval": "1 s" } });
}
