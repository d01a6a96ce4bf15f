// The job of app.py in JavaScript.
import { application, files, native, states, windows } from "millrace";

const WINDOW_MS = 100_000;
const HUNDREDS = states.map("hundreds");

function onNumber(number, context) {
  context.state = (context.state ?? 0) + 1;
  const hundreds = context.use(HUNDREDS);
  const hundred = Math.floor(number / 100);
  if (!hundreds.has(hundred)) context.setTimer((hundred + 1) * WINDOW_MS);
  hundreds.set(hundred, { total: (hundreds.get(hundred)?.total ?? 0) + number, seen: context.state });
}

function onTimer(context) {
  const hundreds = context.use(HUNDREDS);
  const hundred = context.timestamp / WINDOW_MS - 1;
  const { total, seen } = hundreds.get(hundred);
  hundreds.delete(hundred);
  context.emit(`timer,${context.key[1]},${hundred},${total},${seen}`);
}

export const functions = application((env, args) => {
  const keyed = env
    .read(native("datagen", { rows: 4000, "rows-per-second": 250 }), { uid: "numbers" })
    .map(Number)
    .timestamps((number) => number * 1000, { outOfOrder: 5 * WINDOW_MS })
    .keyBy((number) => ["class", number % 10]);
  const byWindows = keyed
    .window(windows.tumbling(WINDOW_MS))
    .fold(([total, count] = [0, 0], number) => [total + number, count + 1], { uid: "windows" })
    .map(([key, [total, count], window]) => `window,${key[1]},${window.start / WINDOW_MS},${total},${count}`);
  const byTimers = keyed.process(onNumber, { onTimer, states: [HUNDREDS], uid: "timers" });
  byWindows.union(byTimers).write(files.writeLines(args.output), { uid: "rows" });
});
