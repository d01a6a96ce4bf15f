// The application of apis.test.js. It imports the modules of Node.js late, so that the other cases run without them.

import { files } from "../index.js";

async function perform([id, task, ...given]) {
  const { TASKS } = await import("./apis/uses.js");
  return [id, await TASKS[task](...given)];
}

/** Buffers are the key, the record and the state. Only a Buffer understands the encoding. */
function append(word, context) {
  context.state = { all: Buffer.concat([context.state?.all ?? Buffer.alloc(0), word]), last: context.state?.all };
  context.emit([context.key.toString("hex"), word.toString("hex"), context.state.last?.toString("hex"), context.state.all]);
}

export function describe(env) {
  env.read(files.json("tasks"), { name: "tasks" }).map(perform).write(files.writeJson("results"), { name: "results" });

  env
    .read(files.lines("words"), { name: "words" })
    .map((word) => Buffer.from(word))
    .keyBy((word) => word.subarray(0, 1))
    .process(append, { uid: "append" })
    .write(files.writeJson("appended"), { name: "appended" });
}
