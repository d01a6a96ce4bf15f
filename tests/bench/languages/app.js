// Counts generated numbers by their last three digits, or with `--entries` in one map state of that size.
import { application, native, states } from "millrace";

const counts = states.map("counts");

export const functions = application((env, args) => {
  const numbers = env.read(native("datagen", { rows: args.number("rows"), "rows-per-second": args.number("rate") }));
  const entries = args.number("entries");
  const update = (number, context) => {
    const map = context.use(counts);
    const count = (map.get(number % entries) ?? 0) + 1;
    map.set(number % entries, count);
    context.emit(count);
  };
  const counted = entries
    ? numbers.keyBy(() => "all").process(update, { states: [counts] })
    : numbers
        .map((number) => number.slice(-3))
        .keyBy()
        .fold((count = 0) => count + 1);
  counted.write(native("discard", {}, "json"));
});
