// The application of guest-examples/poison.

import { application, native, windows } from "millrace";

const recurse = (depth) => recurse(depth + 1) + 1;
const number = (line, at) => Number(line.split(",")[at]);

function check(place, line) {
  const [how, kept] = [line.split(place + "!")[1], []];
  if (how === "error") throw new Error("a bad record");
  if (how === "trap") recurse(0);
  while (how) if (how === "memory") kept.push(new ArrayBuffer(8 << 20));
  return line;
}

function total(line, context) {
  context.state = (context.state ?? 0) + number(line, 2);
  context.setTimer(number(line, 3));
  context.emit(line);
  check("total", line);
}

export const functions = application((env) => {
  const out = native("stream", { name: "out" }, "text");
  const keyed = env
    .read(native("stream", { name: "in" }, "text"))
    .map((line) => check("parse", line), { uid: "parse" })
    .timestamps((line) => number(line, 0))
    .keyBy((line) => line.split(",")[1]);
  keyed
    .process(total, { onTimer: (context) => context.emit(`timer,${context.key},${context.timestamp}`), uid: "total" })
    .map((line) => check("format", line), { uid: "format" })
    .write(out);
  keyed
    .window(windows.tumbling("1 s"))
    .fold((sum = 0, line) => sum + number(check("window", line), 2), { uid: "window" })
    .map(([user, sum, { start }]) => `window,${user},${start},${sum}`)
    .write(out);
});
