/** A span of time: milliseconds, or a text such as `"10 s"` (`ms`, `s`, `min`, `h`, `d`). */
export type Duration = number | string;

/** A result, or a promise of it. Promises are awaited one after the other, in the order of the records. */
export type Awaitable<T> = T | PromiseLike<T>;

/** A JSON value. If a project has a `millrace.toml` without `values = "exact"`, its functions' results are converted to these. */
export type Json = null | boolean | number | string | Json[] | { [name: string]: Json };

/** Settings of an operator. */
export interface About {
  /** The ID by which later versions of the application find the operator's state. Unique in the application. */
  uid?: string;
  /** The operator's display name. */
  name?: string;
  /** The number of the operator's subtasks. */
  parallelism?: number;
  /** Is called in each new instance, before the operator's other functions. It has no states, and an error fails the attempt. */
  open?: (subtask: Subtask) => unknown;
}

/** The place of an instance among those of its operator. */
export interface Subtask {
  /** The number of the subtask, from 0. */
  readonly subtask: number;
  /** The number of subtasks. */
  readonly parallelism: number;
  readonly maxParallelism: number;
}

/** The functions of an application that the core calls. Its module exports them as `functions`. */
export interface Functions {
  build(context: string): Awaitable<string>;
  call(number: number, input: string): Awaitable<string>;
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
export function application(describe: (env: Environment, args: Args) => unknown): Functions;

/**
 * Lets the instances of a class be records, keys and states, with `values = "exact"`. Savepoints know the class by `name`.
 * Its fields are copied, and its constructor is not called. A class with `#private` fields, or one that extends a built-in
 * class, needs `encode` and `decode`. Before an upgrade, stored instances are compared with one that the constructor makes
 * without arguments.
 */
export function registerClass<T extends object, E>(
  name: string,
  type: { prototype: T },
  form?: { encode(value: T): E; decode(encoded: E): T },
): void;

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
  /** Offers a function to SQL, which declares it by `CREATE FUNCTION … AS 'component.name'`. It must be deterministic. */
  scalarFunction<A extends SqlValue[]>(name: string, call: (...values: A) => SqlValue | undefined): void;
  /** Like `scalarFunction`, for `RETURNS TABLE(…)`. Each row is an array or an object. `call` may be a generator. */
  tableFunction<A extends SqlValue[]>(name: string, call: (...values: A) => (Iterable<SqlValue> & object) | null): void;
}

/**
 * An argument or a result of an SQL function. A `BIGINT` is a `bigint`; decimals, dates and times are strings; `BYTES`
 * are a `Uint8Array`; a `MAP` is a `Map`, and a `ROW` an object.
 */
export type SqlValue = null | boolean | number | bigint | string | object;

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

/** How a stream is read. Writing has no options. */
export interface StreamOptions {
  /** Where a new job starts: at the oldest record by default, after the newest, or at a record's number. */
  start?: "earliest" | "latest" | number;
  /** Whether to stop after the last record that exists when the job is submitted. */
  bounded?: boolean;
  /** What to do if records have expired before the job has read them. */
  "lost-messages"?: "fail" | "skip";
  /** What to do with records that are not valid JSON. */
  undecodable?: "fail" | "skip";
}

/** The streams that the cluster stores. Each result is both a source and a sink. */
export const streams: {
  /** A stream whose records are JSON values. */
  json<T = any>(name: string, options?: StreamOptions): Source<T> & Sink<T>;
  /** A stream whose records are lines of text. */
  text(name: string, options?: StreamOptions): Source<string> & Sink<string>;
};

/** The form in which a connector reads or writes records. */
export type NativeRecords = "text" | "json" | "csv" | "bytes" | "fields";

/** Returns a source or sink of the host by its name. `docs/connect/connectors.md` lists the options. */
export function native(connector: string, options?: Record<string, Json>, records?: NativeRecords): Source<any> & Sink<any>;
export function native(connector: string, records: NativeRecords, options?: Record<string, Json>): Source<any> & Sink<any>;

/**
 * Returns a source whose code is the application's own. `open` runs in an instance of its own for each attempt of a subtask,
 * and to list the splits; never in the builder. The reader keeps its variables and connections until the attempt ends, which
 * may happen before or after any call, without a notice. `docs/connect/writing-connectors.md` has the rules.
 */
export function customSource<T>(open: Open<SourceReader<T>>, options?: CustomSourceOptions): Source<T>;

/** Like `customSource`, for a sink. */
export function customSink<T>(open: Open<SinkWriter<T>>, options?: CustomOptions): Sink<T>;

// With `Awaitable`, TypeScript would not infer the records' type if both this function and `poll` are async.
/** Creates the reader or writer of one attempt. */
export type Open<Connector> = (context: ConnectorContext) => Connector | Promise<Connector>;

/** Settings of a custom source or sink. */
export interface CustomOptions {
  /** What a record is: any JSON value, which is the default, a string, or a `Uint8Array`. */
  records?: "json" | "text" | "bytes";
  /** The names of the secrets that the connector may read. */
  secrets?: string[];
}

/** Settings of a custom source. */
export interface CustomSourceOptions extends CustomOptions {
  /** Whether the source ends once all its splits are finished. The default is `false`. */
  bounded?: boolean;
  /** How often `splits` is called again, to find new ones. By default it is called once. */
  discoveryInterval?: Duration;
}

/** Reads the splits of a source. One method runs at a time, and an error fails the attempt. */
export interface SourceReader<T> {
  /** Returns all splits that there are now. Subtasks share them. By default there is one, `""`. */
  splits?(): Awaitable<readonly string[]>;
  /**
   * Reads the next records of a split. `offset` is `""` at its beginning. Otherwise an earlier call has returned it, perhaps in
   * another attempt. Checkpoints wait for this call, so return no records instead of waiting for long.
   */
  poll(split: string, offset: string): Awaitable<Polled<T>>;
  /** A completed checkpoint has this offset: the records before it will not be asked for again. A notice may be lost. */
  checkpointed?(split: string, offset: string): unknown;
  /** Returns the number of records after an offset, if it is known. */
  backlog?(split: string, offset: string): Awaitable<number | bigint | null | undefined>;
  /** Is called about once a second between the other calls, for keepalives. */
  tick?(): unknown;
}

/** The result of `poll`. */
export interface Polled<T> {
  records: readonly T[];
  /** Where to resume after these records. */
  offset: string;
  /** `"finished"` ends the split. The default is `"more"` if there are records, and otherwise `"idle"`. */
  status?: "more" | "idle" | "finished";
  /** How long an idle split is left alone. */
  wait?: Duration;
}

/**
 * Writes records in transactions. One method runs at a time, and an error fails the attempt. A writer that makes records visible
 * before `commit` delivers at least once.
 */
export interface SinkWriter<T> {
  /** Adds records to a transaction. Its name has at most 64 letters, digits and hyphens, and is never used twice. */
  write(transaction: string, records: T[]): unknown;
  /** Makes the records of a transaction durable, but not visible. The checkpoint stores the result for `commit`. */
  prepare?(transaction: string): Awaitable<string | void>;
  /** Makes a prepared transaction visible. The call may be repeated, also in another subtask, and must then change nothing. */
  commit?(transaction: string, prepared: string): unknown;
  /** Returns the uncommitted transactions in the target, of any writer. The host aborts those that no checkpoint has. */
  recover?(): Awaitable<readonly string[]>;
  /** Discards an uncommitted transaction. The call may be repeated. */
  abort?(transaction: string): unknown;
  /** Is called about once a second between the other calls, for keepalives. */
  tick?(): unknown;
}

/** What a connector knows of its attempt, and may use besides `fetch`. It is valid until the attempt ends. */
export interface ConnectorContext {
  /** The number of the subtask, from 0. */
  readonly subtask: number;
  /** The number of subtasks. */
  readonly parallelism: number;
  /** Rises with each start of the subtask, so a target can fence earlier attempts. */
  readonly attempt: number;
  /** Whether the job takes periodic checkpoints. */
  readonly checkpointed: boolean;
  /** Returns the current value of a secret that is among the connector's `secrets`. */
  secret(name: string): string;
  /** Opens a TCP connection. A cluster has to allow it: `millrace tenant allow default tcp=HOST:PORT`. */
  connect(host: string, port: number): Promise<Connection>;
}

/** A TCP connection. Await each call before the next. A `timeout` is 30 s unless it is set. */
export interface Connection {
  /**
   * Switches to TLS, and checks that the server's certificate names the host. The options are those of `tls` in
   * `docs/connect/connectors.md`. Tests have no TLS.
   */
  startTls(options?: Record<string, Json>): Promise<void>;
  /** Sends all bytes, or a string as UTF-8. */
  send(data: string | Uint8Array): Promise<void>;
  /** Returns bytes as soon as there are any, or `null` if none come in time. They are empty once the peer has closed. */
  receive(options?: { maxBytes?: number; timeout?: Duration }): Promise<Uint8Array | null>;
  /**
   * Returns this many bytes. Fails if the peer closes first, or with an error named `TimeoutError`. What has arrived until then
   * is kept for the next call.
   */
  receiveExactly(count: number, options?: { timeout?: Duration }): Promise<Uint8Array>;
  /** Like `receiveExactly`, for a line of UTF-8, without its `\n` or `\r\n`. `maxBytes` is 1 MiB unless it is set. */
  receiveLine(options?: { maxBytes?: number; timeout?: Duration }): Promise<string>;
  /** Closes the connection. So does the end of the attempt. */
  close(): Promise<void>;
}

/** The format of a Kafka key: a string, any JSON value, or a `Uint8Array`. */
export type KeyFormat = "text" | "json" | "bytes";

/** The format of a Kafka value. Those of a registry need the option `"schema-registry"`; functions see their values as JSON. */
export type ValueFormat =
  KeyFormat | "avro-confluent" | "protobuf-confluent" | "json-confluent" | "debezium-json" | "debezium-avro-confluent";

/** The formats, which default to `"text"`, and further options of the connector `kafka` by its names. */
export interface KafkaOptions {
  key?: KeyFormat;
  value?: ValueFormat;
  properties?: Record<string, string>;
  [option: string]: Json | undefined;
}

/** A whole Kafka record, as a source gives it. */
export interface KafkaRecord<K, V> {
  key: K | null;
  value: V | null;
  headers: [name: string, value: Uint8Array | null][];
  topic: string;
  partition: number;
  offset: number;
  timestamp: number;
}

/** A Kafka record, as a sink takes it. The value `null` deletes the key from a compacted topic. */
export interface NewKafkaRecord<K, V> {
  key?: K | null;
  value: V | null;
  headers?: (string | Uint8Array | null)[][] | Record<string, string | Uint8Array | null>;
  /** Needed if the sink has no topic of its own. */
  topic?: string;
}

/** Topics of Apache Kafka. */
export const kafka: {
  /** Reads the values of topics. */
  values<V = string>(brokers: string, topics: string | string[], options?: KafkaOptions): Source<V>;
  /** Reads whole records: keys, values, headers and positions. */
  records<K = string, V = string>(brokers: string, topics: string | string[], options?: KafkaOptions): Source<KafkaRecord<K, V>>;
  /** Writes each record as a value without a key. */
  writeValues(brokers: string, topic: string, options?: KafkaOptions): Sink<unknown>;
  /** Writes whole records. Without a topic, each record names its own. */
  writeRecords(brokers: string, topic: string | null, options?: KafkaOptions): Sink<NewKafkaRecord<unknown, unknown>>;
};

/** Describes a named state. An operator lists it in `states`, and its functions get it by `context.use`. */
export interface State<View> {
  readonly name: string;
  readonly [record]: View;
}

/** Each entry of a state expires `ttl` after it was last written. */
export interface StateOptions {
  ttl?: Duration;
}

/** Named states, whose entries are read and written one by one. Their size does not slow a function down. */
export const states: {
  /** A map for each key: Flink's `MapState`. */
  map<K, V>(name: string, options?: StateOptions): State<StoredMap<K, V>>;
  /** A list for each key: Flink's `ListState`. */
  list<V>(name: string, options?: StateOptions): State<StoredList<V>>;
  /** A map that every subtask has. Only the function of a broadcast stream may change it. */
  broadcast<K, V>(name: string): State<StoredMap<K, V>>;
  /** A list for each subtask: Flink's operator state. With another parallelism, the elements are shared out anew. */
  operatorList<V>(name: string): State<StoredList<V>>;
  /** Like `operatorList`, but after a restore every subtask has the elements of all. */
  unionList<V>(name: string): State<StoredList<V>>;
};

/**
 * Like a `Map`, but keys are compared by value, and entries are in the order of their keys' JSON. A value may be changed in
 * place until the function ends. Loops read the whole map, and so does `size` with a `ttl`.
 */
export interface StoredMap<K, V> extends Iterable<[K, V]> {
  readonly size: number;
  readonly isEmpty: boolean;
  get(key: K): V | undefined;
  has(key: K): boolean;
  set(key: K, value: V): this;
  delete(key: K): boolean;
  clear(): void;
  entries(): IterableIterator<[K, V]>;
  keys(): IterableIterator<K>;
  values(): IterableIterator<V>;
  forEach(see: (value: V, key: K) => void): void;
}

/**
 * A list whose elements are copies: to change one, `replace` the list. Loops read the whole list, and so does `length` with
 * a `ttl`.
 */
export interface StoredList<V> extends Iterable<V> {
  readonly length: number;
  readonly isEmpty: boolean;
  /** Adds elements, without reading the others. */
  push(...values: V[]): void;
  /** Replaces all elements. */
  replace(values: Iterable<V>): void;
  clear(): void;
  toArray(): V[];
}

/** The context of a function: its outputs, the record's timestamp and accumulators. It is valid until the function ends. */
export interface Context<U> {
  /** The timestamp of the record being handled, in milliseconds since 1970, or `null` if it has none. */
  readonly timestamp: number | null;
  /** Emits a record with the given timestamp, in milliseconds since 1970, or with that of the record being handled. */
  emit(value: U, timestamp?: number | Date | null): void;
  /** Emits a record to a side output. */
  output(tag: string, value: unknown): void;
  /** Adds a whole number to a counter: an accumulator, which users see in the dashboard and as a metric. */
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

/** The context of a function that has operator state, but no key. */
export interface OperatorContext<U> extends Context<U> {
  /** Returns a named state, which is valid until the function ends. */
  use<View>(state: State<View>): View;
}

/** The clock that a timer follows: the watermark, or the wall clock. */
export type Clock = "event" | "processing";

/** The context of a function with state and timers for each key. */
export interface KeyedContext<K, U, S> extends Context<U> {
  /** The key of the record or timer being handled. */
  readonly key: K;
  /** The state of the key; `undefined` if it has none. It may be changed in place or replaced, and `undefined` clears it. */
  state: S | undefined;
  /**
   * The operator's watermark, in milliseconds since 1970: records up to this time should have arrived. It is `null`
   * before the first watermark, and `Infinity` at the end of all input.
   */
  readonly watermark: number | null;
  /** The wall clock, in milliseconds since 1970. */
  readonly now: number;
  /** Returns a named state, which is valid until the function ends. */
  use<View>(state: State<View>): View;
  /** Sets a timer for the key, in milliseconds since 1970, by default on event time. A timer that is set twice fires once. */
  setTimer(at: number | Date, clock?: Clock): void;
  /** Sets a timer that fires after a duration on the wall clock. Returns its time, for `deleteTimer(time, "processing")`. */
  setTimerAfter(duration: Duration): number;
  /** Deletes a timer of the key, if it is set. */
  deleteTimer(at: number | Date, clock?: Clock): void;
}

/** A stream of records: Flink's `DataStream`. Its methods do not change it, so it can feed several operators. */
export interface Stream<T> {
  /** Maps each record to one record. */
  map<U>(function_: (record: T) => Awaitable<U>, about?: About): Stream<U>;
  /** Maps each record to any number of records. */
  flatMap<U>(function_: (record: T) => Awaitable<Iterable<U> | null | undefined> | AsyncIterable<U>, about?: About): Stream<U>;
  /** Keeps the records for which the function returns a truthy value. */
  filter(function_: (record: T) => unknown, about?: About): Stream<T>;
  /** Maps each record to any number of records, with timestamps, side outputs and accumulators. */
  process<U>(function_: (record: T, context: Context<U>) => unknown, options?: About & EndHook<Context<U>>): Stream<U>;
  /** Like `process`, with the states `operatorList` and `unionList`. */
  process<U>(
    function_: (record: T, context: OperatorContext<U>) => unknown,
    options: About & EndHook<OperatorContext<U>> & { states: State<unknown>[] },
  ): Stream<U>;
  /** Returns a side output: the records emitted with this tag, and the late records sent to this tag. */
  sideOutput<U = unknown>(tag: string): Stream<U>;
  /** Merges the records of all these streams. */
  union(...others: (Stream<T> | KeyedStream<any, T>)[]): Stream<T>;
  /** Connects two streams to one operator, which has a function for each. */
  connect<V>(other: Stream<V>): ConnectedStreams<never, T, V>;
  /** Connects a stream whose records every subtask gets. Their function may change broadcast state. */
  connectBroadcast<V>(broadcast: Stream<V>): ConnectedStreams<never, T, V>;
  /** Spreads the records evenly over the subtasks of the next operator. */
  rebalance(): Stream<T>;
  /** Spreads the records of each subtask over a share of the next operator's subtasks. */
  rescale(): Stream<T>;
  /** Sends every record to every subtask of the next operator. */
  broadcast(): Stream<T>;
  /** Sends each record to the subtask of the next operator whose number, from 0, the function returns. */
  partitionCustom(function_: (record: T, subtasks: number) => Awaitable<number>): Stream<T>;
  /**
   * Looks up each record in an HTTP service, many at a time: Flink's `AsyncDataStream`. In the URL, `{}` stands for a text
   * and `{name}` for a field of a JSON record. Further options are those of the connector `http-lookup`.
   */
  lookup(url: string, options?: LookupOptions & { records?: "text" | "json" }): Stream<Answer<T>>;
  /**
   * Looks up the rows of a PostgreSQL table whose columns `key` equal the record's fields of the same names, or its `fields`.
   * Further options are those of the connector `postgres-lookup`.
   */
  lookupPostgres<R = Record<string, Json>>(
    url: string,
    table: string,
    key: string | string[],
    options?: LookupOptions & { fields?: string | string[]; columns?: string | string[] },
  ): Stream<Found<T, R>>;
  /**
   * Assigns timestamps to the records, in milliseconds since 1970, and generates watermarks. Timestamps may be up to
   * `outOfOrder` behind the latest one. After `idleAfter` without records, a subtask or a split of the source no longer
   * holds back the watermark.
   */
  timestamps(function_: (record: T) => Awaitable<number | Date>, options?: TimestampOptions<T>): Stream<T>;
  /** Generates watermarks from the timestamps that Kafka has given the records. */
  timestamps(options?: TimestampOptions<T>): Stream<T>;
  /**
   * Gives each record a key: records with the same key go to the same subtask. Without a function, each record is its
   * own key.
   */
  keyBy(): KeyedStream<T, T>;
  keyBy<K>(function_: (record: T) => Awaitable<K>): KeyedStream<K, T>;
  /** Groups all records in windows, in one subtask. Their key is `null`. */
  windowAll(windows: Windows, options?: WindowedOptions): Omit<WindowedStream<null, T>, "join" | "coGroup">;
  /** Sends the records through an operator of another component of the bundle, perhaps in another language. */
  via<U = any>(component: string, options?: About & { function?: string; config?: string; records?: Crossing }): Stream<U>;
  /** Writes the records to a sink. */
  write(sink: Sink<T>, about?: About): void;
}

export interface TimestampOptions<T = any> extends About {
  outOfOrder?: Duration;
  idleAfter?: Duration;
  /** Returns the watermark that follows from a record, if there is one. It replaces `outOfOrder`. */
  watermark?: (record: T, timestamp: number) => Awaitable<number | Date | null | undefined>;
}

/** The settings of a look-up, and the options of its connector. */
export interface LookupOptions extends About {
  [option: string]: Json | About["open"];
}

/** What a window does with late records, and when it emits. */
export interface WindowedOptions {
  lateness?: Duration;
  late?: string;
  trigger?: Trigger;
}

/** A value by which `minBy` and `maxBy` compare records. Strings are compared as `<` does. */
export type Comparable = number | bigint | Date | string | boolean;

/** The answer of a service for a record. An error status does not fail the application. */
export interface Answer<T> {
  /** The record, as a sink would write it. */
  input: T;
  status: number;
  body: string;
}

/** The rows that a table has for a record. */
export interface Found<T, R> {
  /** The record, as a sink would write it. */
  input: T;
  rows: R[];
}

/** Lets an operator emit the records that it has buffered. */
export interface EndHook<C> {
  /**
   * Is called when all input has ended or the job is drained, after the event-time timers. With keys, it is called once for each
   * key that has state, and otherwise once in each subtask. Timers that it sets are ignored.
   */
  onEnd?: (context: C) => unknown;
}

/** Settings of an operator with states. */
export interface ProcessOptions<K, U, S> extends About, EndHook<KeyedContext<K, U, S>> {
  /** Is called for each timer. */
  onTimer?: (context: KeyedContext<K, U, S>, clock: Clock) => unknown;
  /** `context.state` expires this long after it was last written. */
  ttl?: Duration;
  /** The named states that the functions use. */
  states?: State<unknown>[];
}

/** Two streams that one operator reads: Flink's `ConnectedStreams`. */
export interface ConnectedStreams<K, T, V> {
  /** Maps each record of either stream to one record. */
  map<U>(first: (record: T) => Awaitable<U>, second: (record: V) => Awaitable<U>, about?: About): Stream<U>;
  /** Runs a function for each stream. They share all states. Only records with keys have keyed state and timers. */
  process<U, S = Json>(
    first: (record: T, context: KeyedContext<K, U, S>) => unknown,
    second: (record: V, context: KeyedContext<K, U, S>) => unknown,
    options?: ProcessOptions<K, U, S>,
  ): Stream<U>;
}

/** A stream whose records have keys. Also in a sink or a `map`, one subtask gets all records of a key, in their order. */
export interface KeyedStream<K, T> extends Pick<
  Stream<T>,
  "map" | "flatMap" | "filter" | "union" | "lookup" | "lookupPostgres" | "timestamps" | "via" | "write"
> {
  /** After every record, emits the one of its key that has the least value so far. Of equal ones, it is the first. */
  minBy(function_: (record: T) => Awaitable<Comparable>, about?: About): Stream<T>;
  /** Like `minBy`, for the greatest value. */
  maxBy(function_: (record: T) => Awaitable<Comparable>, about?: About): Stream<T>;
  /**
   * Folds the records of each key into a state, and emits the key and the state after every record. The state starts as
   * `undefined`.
   */
  fold<S>(function_: (state: S | undefined, record: T) => Awaitable<S>, about?: About): Stream<[K, S]>;
  /** Runs a function with state and timers for each key. */
  process<U, S = Json>(
    function_: (record: T, context: KeyedContext<K, U, S>) => unknown,
    options?: ProcessOptions<K, U, S>,
  ): Stream<U>;
  /** Connects two streams with the same keys to one operator, which has a function for each. */
  connect<V>(other: KeyedStream<K, V>): ConnectedStreams<K, T, V>;
  /** Connects a stream whose records every subtask gets. Their function has no key, and may change broadcast state. */
  connectBroadcast<V>(broadcast: Stream<V>): ConnectedStreams<K, T, V>;
  /**
   * Groups the records of each key in windows. An event-time window is kept for `lateness` after its end. During that
   * time, a late record fires the window again. Later records go to the side output `late` if it is set, and are
   * dropped otherwise. A window emits at its end, unless it has a `trigger`.
   */
  window(windows: Windows, options?: WindowedOptions): WindowedStream<K, T>;
  /**
   * Pairs the records of both streams that have the same key and close timestamps. Maps each pair to one record.
   * `between` bounds the second record's timestamp minus the first's. Both bounds are inclusive and may be negative.
   * Late records of either stream go to the side output `late` if it is set, and are dropped otherwise.
   */
  intervalJoin<V, U>(
    other: KeyedStream<K, V>,
    between: [Duration, Duration],
    function_: (one: T, another: V) => Awaitable<U>,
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
   * ends. The state starts as `undefined`. Sliding and session windows keep their records until then, unless `merge` can join
   * two states.
   */
  fold<S>(
    function_: (state: S | undefined, record: T) => Awaitable<S>,
    options?: About & { merge?: (one: S, another: S) => Awaitable<S> },
  ): Stream<[K, S, TimeWindow | null]>;
  /** Emits the record of each key and window that has the least value. Of equal ones, it is the first. */
  minBy(function_: (record: T) => Awaitable<Comparable>, about?: About): Stream<T>;
  /** Like `minBy`, for the greatest value. */
  maxBy(function_: (record: T) => Awaitable<Comparable>, about?: About): Stream<T>;
  /** Passes all records of each key and window to a function, in the order of their arrival. */
  process<U>(
    function_: (key: K, records: T[], context: Context<U>, window: TimeWindow | null) => unknown,
    about?: About,
  ): Stream<U>;
  /** Pairs the records of both streams that have the same key, in the same window. Maps each pair to one record. */
  join<V, U>(other: KeyedStream<K, V>, function_: (one: T, another: V) => Awaitable<U>, about?: About): Stream<U>;
  /**
   * Passes the records of both streams that have the same key, in the same window, to a function. Either list may be
   * empty.
   */
  coGroup<V, U>(
    other: KeyedStream<K, V>,
    function_: (key: K, first: T[], second: V[], context: Context<U>, window: TimeWindow | null) => unknown,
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
  /** Groups the records of a key in windows of a fixed count. An incomplete window emits nothing. */
  count(records: number): Windows;
  /** After every `slide` records of a key, emits a window of its last `size` records, or of all if it has had fewer. */
  count(size: number, slide: number): Windows;
  /** Groups records in windows of equal size that do not overlap. */
  tumbling(size: Duration, options?: WindowOptions): Windows;
  /** Groups records in windows of equal size. A new window starts every `slide`. */
  sliding(size: Duration, slide: Duration, options?: WindowOptions): Windows;
  /** Groups records in windows that end after `gap` without records. A function returns the gap after each record. */
  session<T = any>(gap: Duration | ((record: T) => Awaitable<Duration>), options?: { clock?: Clock }): Windows;
};

/** Describes when a window emits. */
export interface Trigger {
  readonly [record]: "trigger";
}

/** What a trigger decides. `"purge"` drops the window's contents. Nothing means `"continue"`. */
export type TriggerResult = "continue" | "fire" | "purge" | "fireAndPurge" | void;

/** What a trigger knows of one key's window. It is valid until the method ends. */
export interface TriggerContext<S> {
  readonly window: TimeWindow | null;
  /** The timestamp of the record, or the time of the timer. */
  readonly timestamp: number | null;
  /** It is `null` before the first watermark, and `Infinity` at the end of all input. */
  readonly watermark: number | null;
  /** The wall clock, in milliseconds since 1970. */
  readonly now: number;
  /** The trigger's state for this window. It may be changed in place or replaced, and `undefined` clears it. */
  state: S | undefined;
  /** Sets a timer for the window. One at `Infinity` fires at the end of all input. */
  setTimer(at: number | Date, clock?: Clock): void;
  deleteTimer(at: number | Date, clock?: Clock): void;
}

/** Decides when a window emits: Flink's `Trigger`. The window emits at its end only if a timer at `end - 1` makes it. */
export interface CustomTrigger<T, S> {
  onElement(record: T, context: TriggerContext<S>): Awaitable<TriggerResult>;
  onEventTime?(time: number, context: TriggerContext<S>): Awaitable<TriggerResult>;
  onProcessingTime?(time: number, context: TriggerContext<S>): Awaitable<TriggerResult>;
  /** Sets the state and the timers of a session that others were merged into. Their timers are gone. Sessions need it. */
  onMerge?(states: S[], context: TriggerContext<S>): unknown;
  /** Is called when the window is removed. Its state is then cleared. */
  clear?(context: TriggerContext<S>): unknown;
}

/** With `purge`, a window drops its contents each time that it emits. */
export const triggers: {
  /** Emits each time the count is reached, and not at the window's end: Flink's `CountTrigger`. */
  count(records: number, options?: { purge?: boolean }): Trigger;
  /** Emits at every multiple of a span of time: Flink's continuous triggers. */
  every(span: Duration, options?: { clock?: Clock; purge?: boolean }): Trigger;
  /** Emits when the application's own methods say so. */
  custom<T = any, S = any>(trigger: CustomTrigger<T, S>, options?: { purge?: boolean }): Trigger;
};
