/** A span of time: milliseconds, or a text such as `"10 s"` (`ms`, `s`, `min`, `h`, `d`). */
export type Duration = number | string;

/**
 * A JSON value. Records, keys and states are JSON values: `JSON.stringify` converts the results of functions.
 */
export type Json = null | boolean | number | string | Json[] | { [name: string]: Json };

/** Settings of an operator. */
export interface About {
  /** The ID by which later versions of the application find the operator's state. Unique in the application. */
  uid?: string;
  /** The operator's display name. */
  name?: string;
  /** The number of the operator's subtasks. */
  parallelism?: number;
}

/** The functions of an application that the core calls. Its module exports them as `functions`. */
export interface Functions {
  build(context: string): string;
  call(number: number, input: string): string;
}

/**
 * Creates an application. Export it as `functions`:
 *
 * ```js
 * export const functions = application((env, args) => {
 *   env.read(files.lines(args.inputs)).map((line) => line.toUpperCase()).write(files.writeLines(args.output));
 * });
 * ```
 *
 * `describe` runs once for the graph and again in every instance, with the same arguments. Neither `describe` nor the
 * operators' functions may keep anything in variables: an instance may be discarded at any time. Use state for data
 * that must last.
 */
export function application(describe: (env: Environment, args: Args) => void): Functions;

/** The format of records sent between components. MessagePack carries the same values as JSON. */
export type Crossing = "json" | "msgpack" | "text";

/** The entry point for building an application. */
export interface Environment {
  /** The default parallelism of operators. */
  readonly parallelism: number;
  /** Sets the name of the application. */
  name(name: string): void;
  /** Adds a source and returns the stream of its records. */
  read<T>(source: Source<T>, about?: About): Stream<T>;
  /**
   * Offers an operator to the other components of a bundle, which send records through it by `via`. `build` gets their
   * records and returns the stream that is sent back. A component that offers operators cannot read sources.
   */
  operator<T = any>(name: string, build: (records: Stream<T>) => Stream<unknown>, options?: { records?: Crossing }): void;
}

/**
 * The arguments of a run, given after `--` on the command line. Arguments that the application never reads are
 * rejected.
 */
export interface Args {
  /** The paths given by `--input`, which is required and may be repeated. */
  readonly inputs: string[];
  /** The folder given by `--output`, which is required. */
  readonly output: string;
  /** Returns all values of an argument that may be repeated. */
  all(name: string): string[];
  /**
   * Returns the value of an argument, or the default if it was not given. Without a default, the argument is required.
   */
  get(name: string, otherwise?: string): string;
  /** Like `get`, for an argument that is a number. */
  number(name: string, otherwise?: number): number;
  /** Returns whether an argument was given. */
  has(name: string): boolean;
}

declare const record: unique symbol;

/** A connector that reads records. */
export interface Source<T> {
  readonly [record]: T;
}

/** A connector that writes records. */
export interface Sink<T> {
  readonly [record]: (value: T) => void;
}

/** Files of the host. Paths may be folders and globs. */
export const files: {
  /** Reads files of the host: each line is a record. */
  lines(paths: string | string[]): Source<string>;
  /** Reads files of the host: each line is a JSON value. */
  json<T = Json>(paths: string | string[]): Source<T>;
  /** Reads files of the host: each row is an object with these columns. The first row of a file names its columns. */
  csv<C extends string>(
    paths: string | string[],
    columns: C[],
    options?: { delimiter?: string; multiline?: boolean },
  ): Source<Record<C, string>>;
  /** Writes each record as a line to files in this folder. */
  writeLines(folder: string): Sink<string | number>;
  /** Writes each record as a line of JSON to files in this folder. */
  writeJson(folder: string): Sink<unknown>;
  /** Writes each record, a list of fields, as a row of CSV to files in this folder. */
  writeCsv(folder: string): Sink<(string | number | boolean | null)[]>;
};

/** Returns a source or sink of the host by its name. `docs/connectors.md` lists the options. */
export function native(connector: string, options?: Record<string, Json>, records?: "text" | "json" | "csv"): Source<any> & Sink<any>;

/** The context of a function: its outputs, the record's timestamp and accumulators. */
export interface Context<U> {
  /** The timestamp of the record being handled, in milliseconds since 1970, or `null` if it has none. */
  readonly timestamp: number | null;
  /** Emits a record with the given timestamp, in milliseconds since 1970, or with that of the record being handled. */
  emit(value: U, timestamp?: number): void;
  /** Emits a record to a side output. */
  output(tag: string, value: unknown): void;
  /** Adds to a counter: an accumulator, which users see in the dashboard and as a metric. */
  count(name: string, by?: number): void;
  /** Adds a number to an accumulator that shows the sum. */
  sum(name: string, number: number): void;
  /** Adds a number to an accumulator that shows the minimum. */
  minimum(name: string, number: number): void;
  /** Adds a number to an accumulator that shows the maximum. */
  maximum(name: string, number: number): void;
  /** Adds a number to an accumulator that shows the average. */
  average(name: string, number: number): void;
}

/** The clock that a timer follows: the watermark, or the wall clock. */
export type Clock = "event" | "processing";

/** The context of a function with state and timers for each key. */
export interface KeyedContext<K, U, S> extends Context<U> {
  /** The key of the record or timer being handled. */
  readonly key: K;
  /** The state of the key; `undefined` if it has none. It may be changed in place or replaced. */
  state: S | undefined;
  /**
   * The operator's watermark, in milliseconds since 1970: records up to this time should have arrived. It is `null`
   * before the first watermark, and `Infinity` at the end of all input.
   */
  readonly watermark: number | null;
  /** The wall clock, in milliseconds since 1970. */
  readonly now: number;
  /** Sets a timer for the key, in milliseconds since 1970. A timer that is set twice fires once. */
  setTimer(at: number, clock?: Clock): void;
  /** Deletes a timer of the key, if it is set. */
  deleteTimer(at: number, clock?: Clock): void;
}

/** A stream of records: Flink's `DataStream`. Its methods do not change it, so it can feed several operators. */
export interface Stream<T> {
  /** Maps each record to one record. */
  map<U>(function_: (record: T) => U, about?: About): Stream<U>;
  /** Maps each record to any number of records. */
  flatMap<U>(function_: (record: T) => Iterable<U> | null | undefined, about?: About): Stream<U>;
  /** Keeps the records for which the function returns a truthy value. */
  filter(function_: (record: T) => unknown, about?: About): Stream<T>;
  /** Maps each record to any number of records, with timestamps, side outputs and accumulators. */
  process<U>(function_: (record: T, context: Context<U>) => void, about?: About): Stream<U>;
  /** Returns a side output: the records emitted with this tag, and the late records sent to this tag. */
  sideOutput<U = unknown>(tag: string): Stream<U>;
  /** Merges the records of all these streams. */
  union(...others: Stream<T>[]): Stream<T>;
  /**
   * Assigns timestamps to the records, in milliseconds since 1970, and generates watermarks. Timestamps may be up to
   * `outOfOrder` behind the latest one. After `idleAfter` without records, a subtask or a split of the source no longer
   * holds back the watermark.
   */
  timestamps(
    function_: (record: T) => number | Date,
    options?: About & { outOfOrder?: Duration; idleAfter?: Duration },
  ): Stream<T>;
  /**
   * Gives each record a key: records with the same key go to the same subtask. Without a function, each record is its
   * own key.
   */
  keyBy(): KeyedStream<T, T>;
  keyBy<K>(function_: (record: T) => K): KeyedStream<K, T>;
  /** Sends the records through an operator of another component of the bundle, perhaps in another language. */
  via<U = any>(component: string, options?: About & { function?: string; config?: string; records?: Crossing }): Stream<U>;
  /** Writes the records to a sink. */
  write(sink: Sink<T>, about?: About): void;
}

/** A stream whose records have keys. */
export interface KeyedStream<K, T> {
  /**
   * Folds the records of each key into a state, and emits the key and the state after every record. The state starts as
   * `undefined`.
   */
  fold<S>(function_: (state: S | undefined, record: T) => S, about?: About): Stream<[K, S]>;
  /** Runs a function with state and timers for each key. A state expires `ttl` after it was last written. */
  process<U, S = Json>(
    function_: (record: T, context: KeyedContext<K, U, S>) => void,
    options?: About & { onTimer?: (context: KeyedContext<K, U, S>, clock: Clock) => void; ttl?: Duration },
  ): Stream<U>;
  /**
   * Groups the records of each key in windows. An event-time window is kept for `lateness` after its end. During that
   * time, a late record fires the window again. Later records go to the side output `late` if it is set, and are
   * dropped otherwise.
   */
  window(windows: Windows, options?: { lateness?: Duration; late?: string }): WindowedStream<K, T>;
  /**
   * Pairs the records of both streams that have the same key and close timestamps. Maps each pair to one record.
   * `between` bounds the second record's timestamp minus the first's. Both bounds are inclusive and may be negative.
   * Late records of either stream go to the side output `late` if it is set, and are dropped otherwise.
   */
  intervalJoin<V, U>(
    other: KeyedStream<K, V>,
    between: [Duration, Duration],
    function_: (one: T, another: V) => U,
    options?: About & { late?: string },
  ): Stream<U>;
}

/** A window of time, in milliseconds since 1970. `end` is exclusive. */
export interface TimeWindow {
  start: number;
  end: number;
}

/** The records of each key, grouped in windows: Flink's `WindowedStream`. */
export interface WindowedStream<K, T> {
  /**
   * Folds the records of each key and window into a state. Emits the key, the state and the window when the window
   * ends. The state starts as `undefined`.
   */
  fold<S>(function_: (state: S | undefined, record: T) => S, about?: About): Stream<[K, S, TimeWindow | null]>;
  /** Passes all records of each key and window to a function, in the order of their arrival. */
  process<U>(
    function_: (key: K, records: T[], context: Context<U>, window: TimeWindow | null) => void,
    about?: About,
  ): Stream<U>;
  /** Pairs the records of both streams that have the same key, in the same window. Maps each pair to one record. */
  join<V, U>(other: KeyedStream<K, V>, function_: (one: T, another: V) => U, about?: About): Stream<U>;
  /**
   * Passes the records of both streams that have the same key, in the same window, to a function. Either list may be
   * empty.
   */
  coGroup<V, U>(
    other: KeyedStream<K, V>,
    function_: (key: K, first: T[], second: V[], context: Context<U>, window: TimeWindow | null) => void,
    about?: About,
  ): Stream<U>;
}

/** Describes how the records of a key are grouped in windows. */
export interface Windows {
  readonly [record]: never;
}

export interface WindowOptions {
  /** Shifts all windows, for example for days that do not start at midnight UTC. */
  offset?: Duration;
  /** Whether records are grouped by their timestamps, which is the default, or by the wall clock. */
  clock?: Clock;
}

export const windows: {
  /** Groups all records of a key until the end of the input. */
  endOfInput(): Windows;
  /** Groups records in windows of equal size that do not overlap. */
  tumbling(size: Duration, options?: WindowOptions): Windows;
  /** Groups records in windows of equal size. A new window starts every `slide`. */
  sliding(size: Duration, slide: Duration, options?: WindowOptions): Windows;
  /** Groups records in windows that end after `gap` without records. */
  session(gap: Duration, options?: { clock?: Clock }): Windows;
};
