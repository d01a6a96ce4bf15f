// Counts the views of each page in windows of five seconds.
import { application, streams, windows } from "millrace";

type View = { page: string };

export const functions = application((env) => {
  env
    .read(streams.json<View>("starter-in"), { uid: "input" })
    .keyBy((view) => view.page)
    // The wall clock closes a window even if no further event arrives.
    .window(windows.tumbling("5 s", { clock: "processing" }))
    .fold((count: number = 0) => count + 1, { uid: "count" })
    .map(([page, views]) => ({ page, views }))
    .write(streams.json("starter-out"), { uid: "output" });
});
