/** The example query of the first page: it reads one stream, and writes to another. */
import { streamTable } from "../sql/scripts";

export const EXAMPLE = { job: "first-steps", input: "example-in", output: "example-out", query: "SELECT UPPER(line) FROM posts" } as const;

export const EXAMPLE_SCRIPT = `SET 'pipeline.name' = '${EXAMPLE.job}';
SET 'parallelism.default' = '1';
SET 'execution.checkpointing.interval' = '1 s';

${streamTable("posts", EXAMPLE.input)}
${streamTable("shouts", EXAMPLE.output)}
INSERT INTO shouts ${EXAMPLE.query};`;
