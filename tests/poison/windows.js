// Windows whose bad records are hard to tell from the others. The key of a line is its first letter.

import { application, native, windows } from "millrace";

const FUNCTIONS = {
  each: (lines) => lines.every((line) => !line.endsWith("!")),
  compares: (lines) => lines.every((line) => line.endsWith("!") === lines[0].endsWith("!")),
  few: (lines) => lines.length < 4,
};

export const functions = application((env, args) => {
  const accepts = FUNCTIONS[args.get("function")];
  env
    .read(native("stream", { name: "in" }, "text"))
    .keyBy((line) => line[0])
    .window(windows.count(4))
    .process((_key, lines, context) => {
      if (!accepts(lines)) throw new Error("a bad window");
      context.emit(lines.join(" "));
    })
    .write(native("stream", { name: "out" }, "text"));
});
