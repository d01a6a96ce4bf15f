// A timer
//
// Reports a sensor that has sent nothing for a minute of wall-clock time. A process function and its callbacks pass their
// records to `context.emit`, and return nothing. `context.setTimer(at)` would use event time, which needs `timestamps`.

import { application, streams } from "millrace";

function onReading(_reading, context) {
  if (context.state !== undefined) context.deleteTimer(context.state, "processing");
  context.state = context.setTimerAfter("1 min");
}

function onTimer(context) {
  context.state = undefined;
  context.emit({ silent: context.key });
}

export const functions = application((env) => {
  env
    .read(streams.json("readings"), { uid: "readings" })
    .keyBy((reading) => reading.sensor)
    .process(onReading, { onTimer, uid: "watch" })
    .write(streams.json("alerts"), { uid: "alerts" });
});
