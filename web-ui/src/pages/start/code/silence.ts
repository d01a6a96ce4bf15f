// Raises an alert when a device has sent nothing for five seconds.
import { application, type KeyedContext, streams } from "millrace";

type Heartbeat = { device: string };
type Alert = { device: string; alert: string };
type Device = KeyedContext<string, Alert, number>;

function onHeartbeat(_heartbeat: Heartbeat, context: Device) {
  // Each heartbeat replaces the device's timer with a later one.
  if (context.state != null) context.deleteTimer(context.state, "processing");
  context.state = context.setTimerAfter("5 s");
}

function onSilence(context: Device) {
  context.state = undefined;
  context.emit({ device: context.key, alert: "silent" });
}

export const functions = application((env) => {
  env
    .read(streams.json<Heartbeat>("starter-in"), { uid: "input" })
    .keyBy((heartbeat) => heartbeat.device)
    .process(onHeartbeat, { onTimer: onSilence, uid: "watch" })
    .write(streams.json("starter-out"), { uid: "output" });
});
