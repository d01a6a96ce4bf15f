// The application of sdk/vectors/application.json.

import { files, windows } from "../index.js";

const count = (total = 0) => total + 1;

export function describe(env, args) {
  const words = env.read(files.lines(args.inputs), { name: "lines" }).flatMap((line) => line.split(/\s+/), { uid: "split" });
  const atTheEnd = windows.endOfInput();
  words
    .keyBy()
    .window(atTheEnd)
    .fold(count, { uid: "count" })
    .map(([word, total]) => `${word},${total}`)
    .write(files.writeLines(args.output), { name: "counts" });

  const seen = words.keyBy((word) => word.length).process(
    (word, context) => {
      context.count("words");
      const { last = "" } = context.state ?? {};
      context.state = { last: word > last ? word : last };
      if (word === "whale") context.output("whales", word);
      context.setTimer(1_000);
    },
    { onTimer: (context) => context.emit([context.key, context.state.last]), uid: "last" },
  );
  seen.write(files.writeCsv(args.output), { name: "last" });
  seen.sideOutput("whales").write(files.writeLines(args.output), { name: "whales" });

  words
    .keyBy()
    .fold((lengths = [], word) => [...lengths, word.length], { uid: "running" })
    .filter(([, lengths]) => lengths.length > 1)
    .write(files.writeJson(args.output), { name: "running" });

  const timed = words.timestamps((word) => word.length, { outOfOrder: "1 s" });
  const [every, noes] = [timed, timed.filter((word) => word === "no")].map((stream) => stream.keyBy(() => "all"));
  const short = every.window(windows.tumbling(3));
  const both = (one, another) => `${one} ${another}`;
  const rows = {
    windows: short.process((_, found, context, window) => context.emit([window.start, ...found.sort()].join(" ")), { uid: "windows" }),
    joined: short.join(noes, both, { uid: "joined" }),
    groups: short.coGroup(
      noes,
      (_, found, no, context, window) => context.emit(`${window.start} ${found.length} ${no.length}`),
      { uid: "groups" },
    ),
    near: every.intervalJoin(noes, [-1, 0], both, { uid: "near" }),
  };
  for (const [name, stream] of Object.entries(rows)) stream.write(files.writeLines(args.output), { name });

  env
    .read(files.json("values"), { name: "values" })
    .keyBy()
    .window(atTheEnd)
    .fold(count, { uid: "keys" })
    .write(files.writeJson(args.output), { name: "keys" });
}
