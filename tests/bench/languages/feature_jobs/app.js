// Small jobs that each use one feature. `--feature` selects the job, and app.py has the same ones.

import { application, files, native, registerClass, states, windows } from "millrace";

const COLUMNS = ["id", "ts", "user", "kind", "section", "cents"];
const BASKET_SIZE = 10;
const RECENT_EVENTS = 5;
const LARGE_CENTS = 45_000;
const REMINDER_MS = 30_000;

const SECTIONS = states.map("sections");
const FRESH_SECTIONS = states.map("sections", { ttl: "1 h" });
const TOTALS = states.map("totals");
const BASKET = states.list("basket");
const CENTS = states.map("cents");
const PENDING = states.map("pending");
const RECENT = states.list("recent");
const LIMITS = states.broadcast("limits");

class Event {
  constructor({ id = 0, ts = 0, user = "", kind = "", section = "", cents = 0 } = {}) {
    this.id = id;
    this.ts = ts;
    this.user = user;
    this.kind = kind;
    this.section = section;
    this.cents = cents;
  }
}

class Counted {
  constructor(user = "", n = 0) {
    this.user = user;
    this.n = n;
  }
}

registerClass("Event", Event);
registerClass("Counted", Counted);

const byUser = (events) => events.keyBy((event) => event.user);
const bySection = (events) => events.keyBy((event) => event.section);
const inTime = (events) => events.timestamps((event) => event.ts, { outOfOrder: "1 s" });
const ofKind = (events, kind) => byUser(events.filter((event) => event.kind === kind));
const hourly = (events) => bySection(inTime(events)).window(windows.sliding("1 h", "1 min"));
const sum = (one, other) => one + other;
const addCents = (total = 0, event) => total + event.cents;
const totalRow = ([user, cents, window]) => ({ user, start: window.start, cents });
const pairRow = (view, buy) => ({ view: view.id, buy: buy.id });

function countEvent(event, context) {
  const n = (context.state = (context.state ?? 0) + 1);
  context.emit({ user: event.user, n });
}

function countSection(event, context) {
  const seen = context.state ?? {};
  const n = (seen[event.section] = (seen[event.section] ?? 0) + 1);
  context.state = seen;
  context.emit({ user: event.user, n });
}

function countUser(event, context) {
  const seen = context.state ?? {};
  const n = (seen[event.user] = (seen[event.user] ?? 0) + 1);
  context.state = seen;
  context.emit({ user: event.user, n });
}

function mapState(events, sections = SECTIONS) {
  const update = (event, context) => {
    const seen = context.use(sections);
    const n = (seen.get(event.section) ?? 0) + 1;
    seen.set(event.section, n);
    context.emit({ user: event.user, n });
  };
  return byUser(events).process(update, { states: [sections], uid: "sections" });
}

function updateTotals(event, context) {
  const all = context.use(TOTALS);
  const totals = all.get(event.section) ?? { n: 0, cents: 0 };
  totals.n += 1;
  totals.cents += event.cents;
  all.set(event.section, totals);
  context.emit({ user: event.user, n: totals.n });
}

function countDistinct(event, context) {
  const users = context.use(SECTIONS);
  users.set(event.user, event.ts);
  context.emit({ user: event.user, n: users.size });
}

function collect(event, context) {
  const basket = context.use(BASKET);
  basket.push(event);
  if (basket.length < BASKET_SIZE) return;
  context.emit({ user: event.user, cents: basket.toArray().reduce(addCents, 0) });
  basket.clear();
}

function sumRecentEntries(event, context) {
  const cents = context.use(CENTS);
  cents.set(event.ts, event.cents);
  if (cents.size > RECENT_EVENTS) cents.delete(Math.min(...cents.keys()));
  context.emit({ user: event.user, cents: [...cents.values()].reduce(sum) });
}

function sumRecentElements(event, context) {
  const recent = [...context.use(RECENT), event.cents].slice(-RECENT_EVENTS);
  context.use(RECENT).replace(recent);
  context.emit({ user: event.user, cents: recent.reduce(sum) });
}

function schedulePending(event, context) {
  context.use(PENDING).set(event.ts + REMINDER_MS, event.ts);
  context.setTimer(event.ts + REMINDER_MS);
}

function remindPending(context) {
  const pending = context.use(PENDING);
  context.emit({ user: context.key, at: pending.get(context.timestamp) + REMINDER_MS });
  pending.delete(context.timestamp);
}

function schedule(event, context) {
  context.setTimer(event.ts + REMINDER_MS);
}

function remind(context) {
  context.emit({ user: context.key, at: context.timestamp });
}

function median(user, kept, context, window) {
  const cents = kept.map((event) => event.cents).sort((one, other) => one - other);
  context.emit({ user, start: window.start, cents: cents[cents.length >> 1] });
}

function intervalJoin(events) {
  const timed = inTime(events);
  return ofKind(timed, "view").intervalJoin(ofKind(timed, "buy"), [0, "30 s"], pairRow, { uid: "pairs" });
}

function windowJoin(events) {
  const timed = inTime(events);
  return ofKind(timed, "view").window(windows.tumbling("30 s")).join(ofKind(timed, "buy"), pairRow, { uid: "pairs" });
}

function connected(events) {
  const view = (_event, context) => {
    context.state = (context.state ?? 0) + 1;
  };
  const buy = (event, context) => {
    context.state = (context.state ?? 0) + event.cents;
  };
  const onEnd = (context) => {
    context.emit({ user: context.key, n: context.state });
  };
  return ofKind(events, "view").connect(ofKind(events, "buy")).process(view, buy, { onEnd, uid: "scores" });
}

// Each limit equals the default, because the order of two streams is undefined.
function broadcast(events, limits) {
  const check = (event, context) => {
    const limit = context.use(LIMITS).get(event.section) ?? LARGE_CENTS;
    context.emit({ user: event.user, n: Math.max(event.cents - limit, 0) });
  };
  const setLimit = (limit, context) => {
    context.use(LIMITS).set(limit.section, limit.cents);
  };
  return byUser(events)
    .connectBroadcast(limits)
    .process(check, setLimit, { states: [LIMITS], uid: "limits" });
}

function sideOutput(events, folder) {
  const split = (event, context) => {
    const n = (context.state = (context.state ?? 0) + 1);
    if (event.kind === "buy") context.output("buys", { buyer: event.user, n });
    else context.emit({ user: event.user, n });
  };
  const rows = byUser(events).process(split, { uid: "count" });
  rows.sideOutput("buys").write(files.writeJson(folder), { uid: "buys" });
  return rows;
}

function classes(events) {
  const update = (event, context) => {
    const n = (context.state = (context.state ?? 0) + 1);
    context.emit(new Counted(event.user, n));
  };
  return byUser(events.map((fields) => new Event(fields))).process(update, { uid: "count" });
}

const JOBS = {
  count: (events) => byUser(events).process(countEvent, { uid: "count" }),
  small_dict: (events) => byUser(events).process(countSection, { uid: "sections" }),
  small_dict_ttl: (events) => byUser(events).process(countSection, { ttl: "1 h", uid: "sections" }),
  large_dict: (events) => bySection(events).process(countUser, { uid: "users" }),
  large_dict_ttl: (events) => bySection(events).process(countUser, { ttl: "1 h", uid: "users" }),
  map_state: mapState,
  map_state_ttl: (events) => mapState(events, FRESH_SECTIONS),
  map_of_dicts: (events) => byUser(events).process(updateTotals, { states: [TOTALS], uid: "totals" }),
  map_size: (events) => bySection(events).process(countDistinct, { states: [SECTIONS], uid: "users" }),
  list_state: (events) => byUser(events).process(collect, { states: [BASKET], uid: "baskets" }),
  map_loop: (events) => byUser(events).process(sumRecentEntries, { states: [CENTS], uid: "recent" }),
  list_replace: (events) => byUser(events).process(sumRecentElements, { states: [RECENT], uid: "recent" }),
  map_in_timer: (events) =>
    byUser(inTime(events)).process(schedulePending, { onTimer: remindPending, states: [PENDING], uid: "reminders" }),
  timers: (events) => byUser(inTime(events)).process(schedule, { onTimer: remind, uid: "reminders" }),
  sessions: (events) => byUser(inTime(events)).window(windows.session(15_005)).fold(addCents, { uid: "sessions" }).map(totalRow),
  sliding_process: (events) =>
    byUser(inTime(events)).window(windows.sliding("5 min", "1 min")).process(median, { uid: "medians" }),
  sliding_fold: (events) => hourly(events).fold(addCents, { uid: "totals" }).map(totalRow),
  sliding_merge: (events) => hourly(events).fold(addCents, { merge: sum, uid: "totals" }).map(totalRow),
  interval_join: intervalJoin,
  window_join: windowJoin,
  connected,
  classes,
};

export const functions = application((env, args) => {
  const [feature, source, target] = [args.get("feature"), args.get("source"), args.get("target")];
  if (feature === "stream") {
    const events = env.read(native("stream", { name: source, bounded: true }, "json"), { uid: "events" });
    JOBS.count(events).write(native("stream", { name: target }, "json"), { uid: "rows" });
    return;
  }

  const events = env.read(feature === "csv" ? files.csv(source, COLUMNS) : files.json(source), { uid: "events" });
  let rows;
  if (feature === "csv") rows = JOBS.count(events);
  else if (feature === "broadcast") rows = broadcast(events, env.read(files.json(args.get("limits")), { uid: "rules" }));
  else if (feature === "side_output") rows = sideOutput(events, `${target}/buys`);
  else rows = JOBS[feature](events);
  rows.write(files.writeJson(`${target}/rows`), { uid: "rows" });
});
