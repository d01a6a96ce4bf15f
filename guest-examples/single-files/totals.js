// A function file
//
// Keeps a total for each item. A file without an application exports one function: the default, `handle` or `handler`.
// It gets each JSON event of `--from`, and its result goes to `--to`. It returns one record or nothing, or yields several.
// `context.key` and `context.state` need `--key`. Timers, named states and side outputs need an application.
//
//     millrace deploy totals totals.js --from stream:orders --key item --to stream:totals

export default function (order, context) {
  context.state = (context.state ?? 0) + order.amount;
  return { item: context.key, total: context.state };
}
