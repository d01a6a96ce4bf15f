// Emits each user's running total, with prices from a file and a salt from the environment.
import * as std from "qjs:std";

const prices = JSON.parse(std.loadFile("/data/prices.json"));

for (let line = std.in.getline(); line !== null; line = std.in.getline()) {
  const call = JSON.parse(line);
  let total = call.state ?? 0;
  const emit = [];
  for (const order of call.records) {
    total += prices[order.item];
    emit.push(`${call.key},${total},${std.getenv("SALT")}`);
  }
  console.log(JSON.stringify({ state: total, emit }));
}
