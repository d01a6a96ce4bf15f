/* Millrace SDK for C and C++: write stream operators, run them as WebAssembly. The README has the first application. */
#ifndef MILLRACE_H
#define MILLRACE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

/* The job's variables are set after mr_application has run. The SDK's getenv notices a lookup that comes too early. */
#ifdef __wasm__
#pragma redefine_extname getenv mr_getenv
#endif

#ifdef __cplusplus
extern "C" {
#endif

#ifdef __GNUC__
#define MR_FORMAT(at) __attribute__((format(printf, at, at + 1)))
#else
#define MR_FORMAT(at)
#endif

/* ---- Values. A value that a function gets or creates is valid until the function returns. ---- */

/* A UTF-8 string, or bytes. It is not NUL-terminated. */
typedef struct {
  const char *data;
  size_t length;
} mr_str;

/* A record, a key or a state: a JSON value. */
typedef struct {
  const char *json;
  size_t length;
} mr_value;

/* Returns whether a value is null. */
bool mr_is_null(mr_value value);
/* Returns the text of a string, or the JSON of another value. Half a surrogate pair becomes U+FFFD. */
mr_str mr_as_str(mr_value value);
/* Returns a whole number. null is 0; any other value fails the job, as does a number that would change on the way. */
int64_t mr_as_integer(mr_value value);
/* Returns a number. null is 0; any other value fails the job. */
double mr_as_number(mr_value value);
/* Returns a Boolean. null is false; any other value fails the job. */
bool mr_as_bool(mr_value value);
/* Returns the bytes of a value that has them: see mr_bytes. null has none; any other value fails the job. */
mr_str mr_as_bytes(mr_value value);
/* Returns a member of an object, or null if there is none. null has none; any other value fails the job. */
mr_value mr_member(mr_value object, const char *name);
/* Returns an item of a list, or null if there is none. null has none; any other value fails the job. */
mr_value mr_item(mr_value list, size_t at);
/* Returns the number of items in a list. null has none; any other value fails the job. */
size_t mr_length(mr_value list);
/* Gets the next item of a list: while (mr_next(&list, &item)) … An object gives its names and values in turn.
   null has no items; any other value fails the job. */
bool mr_next(mr_value *list, mr_value *item);
/* Gets the next word of a text. White space separates the words. */
bool mr_next_word(mr_str *text, mr_str *word);

/* Returns null. */
mr_value mr_null(void);
/* Returns a whole number as a value. */
mr_value mr_integer(int64_t number);
/* Returns a number as a value. Infinity and NaN fail the job. */
mr_value mr_number(double number);
/* Returns a Boolean as a value. */
mr_value mr_bool(bool is_true);
/* Returns a text as a value. Here and wherever else a text is taken, invalid UTF-8 fails the job. */
mr_value mr_string(mr_str text);
/* Returns a NUL-terminated text as a value. */
mr_value mr_text(const char *text);
/* Returns bytes as a value. A sink of text or bytes writes them as they are, and a sink of JSON in base64. */
mr_value mr_bytes(mr_str bytes);
/* Returns a string, formatted as printf does. */
mr_value mr_format(const char *format, ...) MR_FORMAT(1);
/* Returns a list of `count` values. */
mr_value mr_list(size_t count, ...);
/* Returns an object of `count` members: a const char * and an mr_value for each. */
mr_value mr_object(size_t count, ...);
/* Returns a copy of a list with one more item at its end. null counts as an empty list. */
mr_value mr_with_item(mr_value list, mr_value item);
/* Returns a copy of an object in which a member has this value. null counts as an empty object. */
mr_value mr_with_member(mr_value object, const char *name, mr_value value);

/* Allocates memory that is aligned like that of malloc, and valid until the function returns. */
void *mr_allocate(size_t size);

/* Fails the job's attempt with a message, once the function has returned. The failure also shows the record. */
void mr_fail(const char *format, ...) MR_FORMAT(1);

/* ---- Functions. They must not keep anything in variables: an instance may be discarded at any time. Use state for
   data that must last. ---- */

typedef struct mr_context mr_context;

typedef enum { MR_EVENT_TIME, MR_PROCESSING_TIME } mr_clock;

/* A window of time, in milliseconds since 1970. `end` is exclusive. */
typedef struct {
  int64_t start, end;
} mr_window;

/* Emits a record with the current record's timestamp. */
void mr_emit(mr_context *context, mr_value record);
/* Emits a record with the given timestamp, in milliseconds since 1970. */
void mr_emit_at(mr_context *context, mr_value record, int64_t timestamp);
/* Emits a record to a side output. */
void mr_output(mr_context *context, const char *tag, mr_value record);
/* Gets the timestamp of the record being handled, in milliseconds since 1970. Returns whether it has one. */
bool mr_timestamp(const mr_context *context, int64_t *timestamp);

/* The kinds of accumulators. */
typedef enum { MR_COUNT, MR_SUM, MR_MINIMUM, MR_MAXIMUM, MR_AVERAGE } mr_accumulator;
/* Adds a number to an accumulator, which users see in the dashboard and as a metric. */
void mr_accumulate(mr_context *context, mr_accumulator kind, const char *name, double number);

/* Returns the key of the record or timer being handled. */
mr_value mr_key(const mr_context *context);
/* Returns the state of the key; null if it has none. */
mr_value mr_state(const mr_context *context);
/* Sets the state of the key; null clears it. */
void mr_set_state(mr_context *context, mr_value state);
/* Sets a timer for the key, in milliseconds since 1970. A timer that is set twice fires once. */
void mr_set_timer(mr_context *context, int64_t at, mr_clock clock);
/* Deletes a timer of the key, if it is set. */
void mr_delete_timer(mr_context *context, int64_t at, mr_clock clock);
/* Returns the operator's watermark, in milliseconds since 1970: records up to this time should have arrived. It is
   INT64_MIN before the first watermark, and INT64_MAX at the end of all input. */
int64_t mr_watermark(const mr_context *context);
/* Returns the wall clock, in milliseconds since 1970. */
int64_t mr_now(const mr_context *context);

/* Named states, which mr_map_state and its like declare. These functions use the current key's map or list, the subtask's
   broadcast state, which is a map, or its operator state, which is a list. */

/* Returns the value of a map's entry, or null if there is none. */
mr_value mr_entry(mr_context *context, const char *map, mr_value key);
/* Returns whether a map has an entry, even one whose value is null. */
bool mr_has_entry(mr_context *context, const char *map, mr_value key);
/* Adds an entry to a map, or replaces its value. */
void mr_set_entry(mr_context *context, const char *map, mr_value key, mr_value value);
/* Removes an entry from a map, if it is there. */
void mr_remove_entry(mr_context *context, const char *map, mr_value key);
/* Returns all entries of a map as a list of [key, value], in the order of the keys' JSON. */
mr_value mr_entries(mr_context *context, const char *map);
/* Adds a value at the end of a list. */
void mr_add_element(mr_context *context, const char *list, mr_value value);
/* Returns all values of a list. */
mr_value mr_elements(mr_context *context, const char *list);
/* Returns whether a map or list is empty. */
bool mr_is_empty(mr_context *context, const char *state);
/* Empties a map or list. */
void mr_clear(mr_context *context, const char *state);

typedef mr_value (*mr_map_function)(mr_value record);
typedef bool (*mr_filter_function)(mr_value record);
typedef int64_t (*mr_time_function)(mr_value record);
typedef mr_value (*mr_fold_function)(mr_value state, mr_value record);
typedef mr_value (*mr_merge_function)(mr_value one, mr_value other);
typedef void (*mr_process_function)(mr_context *context, mr_value record);
typedef void (*mr_timer_function)(mr_context *context, mr_clock clock);
/* Returns less than 0 if `one` is less, 0 if both are equal, and more than 0 otherwise. */
typedef int (*mr_compare_function)(mr_value one, mr_value other);
/* Returns a subtask, from 0 to subtasks - 1. */
typedef int (*mr_partition_function)(mr_value record, int subtasks);
/* Sets the watermark and returns true, or returns false if the record says nothing about it. */
typedef bool (*mr_watermark_function)(mr_value record, int64_t timestamp, int64_t *watermark);
/* `window` is NULL for mr_end_of_input and windows of a count. */
typedef void (*mr_window_function)(mr_context *context, mr_value key, mr_value records, const mr_window *window);
typedef mr_value (*mr_join_function)(mr_value first, mr_value second);
typedef void (*mr_co_group_function)(mr_context *context, mr_value key, mr_value first, mr_value second, const mr_window *window);

/* ---- The application ---- */

/* The arguments of a run, given after -- on the command line. Arguments that the application never reads are
   rejected. */
typedef struct mr_args mr_args;
/* Describes the application. You define this function. It runs once for the graph and again in every instance, with
   the same arguments, and has to make the same calls each time. */
void mr_application(const mr_args *args);

/* Returns the value of an argument, or `otherwise` if it was not given. The argument is required if `otherwise` is
   NULL. */
const char *mr_argument(const mr_args *args, const char *name, const char *otherwise);
/* Returns whether an argument was given. */
bool mr_has_argument(const mr_args *args, const char *name);
/* Returns the paths given by --input, which is required and may be repeated. */
mr_value mr_inputs(const mr_args *args);
/* Returns the folder given by --output, which is required. */
const char *mr_output_folder(const mr_args *args);

typedef enum { MR_TEXT, MR_JSON, MR_CSV, MR_MSGPACK, MR_BYTES } mr_records;

/* A source or sink of the host. docs/connect/connectors.md lists the options, which are an object and may be left out. */
typedef struct {
  const char *name;
  mr_records records;
  mr_value options;
  /* For Kafka, as in mr_kafka. `records` is then the format of the values. */
  bool is_whole;
  mr_records key;
  /* 0 for the host's connectors. The functions of millrace_connector.h set it for the application's own. */
  int custom;
} mr_connector;

/* Reads files of the host: each line is a record. Paths may be folders and globs. */
mr_connector mr_read_lines(mr_value paths);
/* Reads files of the host: each line is a JSON value. Paths may be folders and globs. */
mr_connector mr_read_json(mr_value paths);
/* Reads files of the host: each row is an object with these columns. The first row of a file names its columns. Paths
   may be folders and globs. */
mr_connector mr_read_csv(mr_value paths, mr_value columns);
/* Writes each record as a line to files in this folder. */
mr_connector mr_write_lines(const char *folder);
/* Writes each record as a line of JSON to files in this folder. */
mr_connector mr_write_json(const char *folder);
/* Writes each record, a list of fields, as a row of CSV to files in this folder. */
mr_connector mr_write_csv(const char *folder);

/* A topic of Apache Kafka. */
typedef struct {
  /* Such as "localhost:9092". */
  const char *brokers;
  /* NULL for a source whose options name the topics, or for a sink whose whole records each name their own. */
  const char *topic;
  /* MR_TEXT, MR_JSON or MR_BYTES. */
  mr_records value;
  /* A format of docs/connect/kafka-formats.md, such as "avro-confluent". It replaces `value`: functions see JSON. */
  const char *format;
  /* Whether a record is not just the value, but an object with `key`, `value`, `headers`, `topic`, `partition`, `offset`
     and `timestamp`. Headers are a list of [name, bytes or null]. A sink needs only `value`. */
  bool is_whole;
  /* The format of a whole record's key: MR_TEXT, MR_JSON or MR_BYTES. */
  mr_records key;
  /* Further options of the connector `kafka`, as an object. May be left out. */
  mr_value options;
} mr_kafka;

/* Reads a topic. */
mr_connector mr_read_kafka(mr_kafka topic);
/* Writes to a topic. */
mr_connector mr_write_kafka(mr_kafka topic);

/* A stream of records: Flink's DataStream. It can feed several operators. */
typedef struct {
  int step;
} mr_stream;

/* A stream whose records have keys: Flink's KeyedStream. */
typedef struct {
  int step, function;
} mr_keyed_stream;

/* Sets the name of the application. */
void mr_application_name(const char *name);
/* Adds a source and returns the stream of its records. */
mr_stream mr_read(mr_connector source);
/* Writes the records to a sink. The result is only for setting the sink's name, UID and parallelism. */
mr_stream mr_write(mr_stream records, mr_connector sink);

/* Sets the ID by which later versions of the application find the operator's state. Unique in the application. */
mr_stream mr_uid(mr_stream operator_, const char *uid);
/* Sets the operator's display name. */
mr_stream mr_name(mr_stream operator_, const char *name);
/* Sets the number of the operator's subtasks. */
mr_stream mr_parallelism(mr_stream operator_, int parallelism);

/* Describes the instance in which an operator runs. */
typedef struct {
  /* Counts from 0. */
  int index;
  int parallelism, max_parallelism;
} mr_subtask;

typedef void (*mr_open_function)(const mr_subtask *subtask);
/* Sets a function that runs in each new instance of the operator, before its other functions. It may fill static
   variables that those only read. */
mr_stream mr_open(mr_stream operator_, mr_open_function function);

typedef void (*mr_end_function)(mr_context *context);
/* Sets a function that can emit buffered records when the input ends or the job is drained. It runs after the event-time
   timers: once for each key that has state, or without keys once in each subtask. The operator must come from
   mr_process_keyed, mr_process_with_states or one of the mr_connect functions. */
mr_stream mr_on_end(mr_stream operator_, mr_end_function function);

/* What a stored value is to its operator. */
typedef enum {
  /* A key that has state or timers. */
  MR_STORED_KEY,
  /* The state of a key, of a fold or of a window. */
  MR_STORED_STATE,
  /* A key of a named map, and a value or element of any named state. */
  MR_STORED_ENTRY_KEY,
  MR_STORED_ENTRY_VALUE,
  /* A record that waits in a window or join, and one of a join's second stream. */
  MR_STORED_RECORD,
  MR_STORED_SECOND_RECORD,
  MR_STORED_TRIGGER_STATE
} mr_stored;

/* `name` is that of a named state, or NULL. */
typedef void (*mr_check_function)(mr_stored what, const char *name, mr_value value);
/* Sets a function that gets all that an operator has stored, before an upgrade or a restore. If it fails, by mr_fail or by
   reading a value as the wrong type, the new code is refused. */
mr_stream mr_check_state(mr_stream operator_, mr_check_function function);

/* Gives an operator with keys a map for each key. Reading or writing an entry costs the same however large the map is.
   An entry expires `ttl_ms` after it was last written. 0: it never expires. */
mr_stream mr_map_state(mr_stream operator_, const char *name, int64_t ttl_ms);
/* Gives an operator with keys a list for each key. An element expires `ttl_ms` after it was added. 0: it never expires. */
mr_stream mr_list_state(mr_stream operator_, const char *name, int64_t ttl_ms);
/* Gives each subtask of an operator the same map. All its functions may read it, and only `on_broadcast` may change it. */
mr_stream mr_broadcast_state(mr_stream operator_, const char *name);
/* Gives each subtask of an operator a list. A restore spreads the elements of all subtasks over the new ones. */
mr_stream mr_operator_state(mr_stream operator_, const char *name);
/* Like mr_operator_state, but a restore gives every subtask the elements of all. */
mr_stream mr_union_state(mr_stream operator_, const char *name);

/* Maps each record to one record. */
mr_stream mr_map(mr_stream records, mr_map_function function);
/* Keeps the records for which the function returns true. */
mr_stream mr_filter(mr_stream records, mr_filter_function function);
/* Maps each record to any number of records, with timestamps, side outputs and accumulators. */
mr_stream mr_process(mr_stream records, mr_process_function function);
/* Like mr_process, for an operator that gets mr_operator_state or mr_union_state. */
mr_stream mr_process_with_states(mr_stream records, mr_process_function function);
/* Returns a side output: the records emitted with this tag, and the late records sent to this tag. */
mr_stream mr_side_output(mr_stream records, const char *tag);
/* Merges the records of both streams. */
mr_stream mr_union(mr_stream one, mr_stream other);
/* Handles the records of two streams in one operator, each with its own function. */
mr_stream mr_connect(mr_stream first, mr_stream second, mr_process_function on_first, mr_process_function on_second);
/* Like mr_connect, but every subtask gets all records of `broadcast`. It may keep them in mr_broadcast_state. */
mr_stream mr_connect_broadcast(mr_stream records, mr_stream broadcast, mr_process_function on_record,
                               mr_process_function on_broadcast);
/* Spreads the records evenly over all subtasks of the next operator. */
mr_stream mr_rebalance(mr_stream records);
/* Spreads the records of each subtask over its share of the next operator's subtasks. */
mr_stream mr_rescale(mr_stream records);
/* Sends each record to all subtasks of the next operator. */
mr_stream mr_broadcast(mr_stream records);
/* Sends each record to the subtask of the next operator that the function returns. */
mr_stream mr_partition_custom(mr_stream records, mr_partition_function function);
/* Looks up each record in an HTTP service, many at a time, and emits objects with `input`, `status` and `body`. In the
   URL, {} stands for a record of MR_TEXT, and {name} for a member of a record of MR_JSON. `options` are those of the
   connector `http-lookup`, or null. */
mr_stream mr_lookup(mr_stream records, const char *url, mr_records format, mr_value options);
/* Looks up each record, an object, in a table of PostgreSQL, many at a time. Emits objects with `input` and `rows`. `key`
   is the column to search by, or a list of them, and the record has members of the same names. `options` are those of
   the connector `postgres-lookup`, or null. */
mr_stream mr_lookup_postgres(mr_stream records, const char *url, const char *table, mr_value key, mr_value options);
/* Assigns timestamps to the records, in milliseconds since 1970, and generates watermarks. Timestamps may be up to
   `out_of_order_ms` behind the latest one. If `function` is NULL, records keep the timestamps that Kafka gave them. */
mr_stream mr_timestamps(mr_stream records, mr_time_function function, int64_t out_of_order_ms);
/* Like mr_timestamps, but the records say how far event time has come. A watermark never goes back. */
mr_stream mr_timestamps_and_watermarks(mr_stream records, mr_time_function function, mr_watermark_function watermark);
/* Sends the records through an operator of another component of the bundle, perhaps in another language. They are
   sent as JSON. */
mr_stream mr_via(mr_stream records, const char *component, const char *operator_);
/* Like mr_via, in another format: JSON, text, or MessagePack, which carries the same values as JSON. */
mr_stream mr_via_as(mr_stream records, const char *component, const char *operator_, mr_records crossing);

/* Gives each record a key: records with the same key go to the same subtask. If `function` is NULL, each record is
   its own key. */
mr_keyed_stream mr_key_by(mr_stream records, mr_map_function function);
/* Gives all records the key null, for windows over all keys. The next operator has one subtask. */
mr_keyed_stream mr_all_keys(mr_stream records);
/* Returns the records for a sink or another operator without keys. One of its subtasks gets all records of a key, in order. */
mr_stream mr_by_key(mr_keyed_stream records);
/* Emit, after every record, the least or the greatest record of its key so far. Of equal ones they keep the first. */
mr_stream mr_min_by(mr_keyed_stream records, mr_compare_function compare);
mr_stream mr_max_by(mr_keyed_stream records, mr_compare_function compare);
/* Folds the records of each key into a state, and emits [key, state] after every record. The state starts as null. */
mr_stream mr_fold(mr_keyed_stream records, mr_fold_function function);
/* Runs a function with state and timers for each key. A state expires `ttl_ms` after it was last written. 0: it
   never expires. */
mr_stream mr_process_keyed(mr_keyed_stream records, mr_process_function function, mr_timer_function on_timer, int64_t ttl_ms);
/* Like mr_process_keyed, for two streams that share the states and timers of their keys. */
mr_stream mr_connect_keyed(mr_keyed_stream first, mr_keyed_stream second, mr_process_function on_first,
                           mr_process_function on_second, mr_timer_function on_timer, int64_t ttl_ms);
/* Like mr_process_keyed, and every subtask gets all records of `broadcast`. These have no key. */
mr_stream mr_connect_keyed_broadcast(mr_keyed_stream records, mr_stream broadcast, mr_process_function on_record,
                                     mr_process_function on_broadcast, mr_timer_function on_timer, int64_t ttl_ms);

/* MR_EVERY_RECORDS does not fire at the window's end, like Flink's CountTrigger. */
typedef enum { MR_AT_END, MR_EVERY_RECORDS, MR_EVERY_EVENT_MS, MR_EVERY_PROCESSING_MS, MR_BY_FUNCTION } mr_fires;

/* What has happened to a window. mr_timestamp has the time of a record or timer. */
typedef struct {
  /* MR_ON_MERGE: sessions have become this window, and their states and timers are gone. MR_ON_CLEAR: it is removed. */
  enum { MR_ON_RECORD, MR_ON_EVENT_TIME, MR_ON_PROCESSING_TIME, MR_ON_MERGE, MR_ON_CLEAR } on;
  /* NULL for mr_end_of_input. */
  const mr_window *window;
  /* The record of MR_ON_RECORD, and a list of the states that the sessions of MR_ON_MERGE had. */
  mr_value record, merged;
} mr_trigger_event;

typedef enum { MR_CONTINUE, MR_FIRE, MR_PURGE, MR_FIRE_AND_PURGE } mr_trigger_result;

/* Flink's Trigger. mr_state, mr_set_state and the timers are those of the window, which does not emit at its end unless a
   timer at `end - 1` says so. The result of MR_ON_MERGE and MR_ON_CLEAR is ignored. */
typedef mr_trigger_result (*mr_trigger_function)(mr_context *context, const mr_trigger_event *event);

/* Describes when a window emits its result. */
typedef struct {
  mr_fires fires;
  /* The number of records or milliseconds. */
  int64_t every;
  /* Whether the window then drops its contents. */
  bool purges;
  /* For MR_BY_FUNCTION. */
  mr_trigger_function function;
} mr_trigger;

/* Returns a trigger whose code is the application's own. */
mr_trigger mr_custom_trigger(mr_trigger_function function);

/* Describes how the records of a key are grouped in windows. */
typedef struct {
  enum { MR_END_OF_INPUT, MR_TUMBLING, MR_SLIDING, MR_SESSION, MR_SLIDING_COUNT } kind;
  /* Sliding count windows have their numbers of records here. */
  int64_t size_ms, slide_ms, offset_ms;
  /* Whether records are grouped by the wall clock instead of their timestamps. */
  bool processing_time;
  /* How long an event-time window is kept after its end. During that time, a late record fires the window again. */
  int64_t lateness_ms;
  /* The side output for records whose windows have expired; NULL: they are dropped. */
  const char *late;
  /* Joins take none. */
  mr_trigger trigger;
  /* Returns the gap of a session after a record, in place of `size_ms`. Joins take none. */
  mr_time_function gap;
} mr_windows;

/* Groups all records of a key until the end of the input. */
mr_windows mr_end_of_input(void);
/* Groups records in windows of equal size that do not overlap. */
mr_windows mr_tumbling(int64_t size_ms);
/* Groups records in windows of equal size. A new window starts every `slide_ms`. */
mr_windows mr_sliding(int64_t size_ms, int64_t slide_ms);
/* Groups records in windows that end after `gap_ms` without records. */
mr_windows mr_session(int64_t gap_ms);
/* Groups the records of a key in windows of a fixed count. An incomplete window emits nothing. */
mr_windows mr_count_windows(int64_t records);
/* Emits the last `size` records of a key after every `slide` records. The first windows have fewer. */
mr_windows mr_sliding_count_windows(int64_t size, int64_t slide);
/* Like mr_session, with a gap in milliseconds that depends on the record. */
mr_windows mr_session_by(mr_time_function gap);

/* Folds the records of each key and window into a state. Emits [key, state, [start, end]] when the window ends. The
   state starts as null. */
mr_stream mr_fold_window(mr_keyed_stream records, mr_windows windows, mr_fold_function function);
/* Like mr_fold_window. `merge` joins two states, neither of them null, so that sliding and session windows need not keep
   their records. */
mr_stream mr_aggregate_window(mr_keyed_stream records, mr_windows windows, mr_fold_function function, mr_merge_function merge);
/* Passes all records of each key and window to a function, in the order of their arrival. A merged session has them
   part by part. */
mr_stream mr_process_window(mr_keyed_stream records, mr_windows windows, mr_window_function function);
/* Emit the least or the greatest record of each key and window. Of equal ones they keep the first, in the order of
   mr_process_window. */
mr_stream mr_min_by_window(mr_keyed_stream records, mr_windows windows, mr_compare_function compare);
mr_stream mr_max_by_window(mr_keyed_stream records, mr_windows windows, mr_compare_function compare);

/* Pairs the records of both streams that have the same key, in the same window. Maps each pair to one record. */
mr_stream mr_join(mr_keyed_stream first, mr_keyed_stream second, mr_windows windows, mr_join_function function);
/* Passes the records of both streams that have the same key, in the same window, to a function. Either list may be
   empty. */
mr_stream mr_co_group(mr_keyed_stream first, mr_keyed_stream second, mr_windows windows, mr_co_group_function function);

/* How far the second record's timestamp may be after the first's. Both bounds are inclusive and may be negative. */
typedef struct {
  int64_t from_ms, to_ms;
  /* The side output for late records of either stream; NULL: they are dropped. */
  const char *late;
} mr_interval;

/* Pairs the records of both streams that have the same key and close timestamps. Maps each pair to one record. */
mr_stream mr_interval_join(mr_keyed_stream first, mr_keyed_stream second, mr_interval interval, mr_join_function function);

typedef mr_stream (*mr_build_function)(mr_stream records);
/* Offers an operator to the other components of a bundle, which send records through it by mr_via. `build` gets
   their records and returns the stream that is sent back. A component that offers operators cannot read sources.
   Records are sent as JSON. */
void mr_offer_operator(const char *name, mr_build_function build);
/* Like mr_offer_operator, in another format. */
void mr_offer_operator_as(const char *name, mr_build_function build, mr_records crossing);

#ifdef __cplusplus
}
#endif
#endif
