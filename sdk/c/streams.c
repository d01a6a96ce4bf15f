/* Streams. The application's calls add steps to a plan for the core (sdk/core/src/plan.rs). */
#include <stdlib.h>
#include <string.h>

#include "internal.h"

typedef struct {
  mr_buffer does;
  const char *uid, *name;
  int parallelism;
} step;

/* Grows a list by one and returns the new item. */
#define GROW(list, count) ((list) = realloc((list), (size_t)((count) + 1) * sizeof *(list)), &(list)[(count)++])

static step *steps;
static int step_count;
static mr_function *functions;
static int function_count;
static mr_buffer operators;
static const char *application_name;

struct mr_args {
  mr_value given;
  mr_buffer *asked;
};

int mr_register(mr_function function) {
  *GROW(functions, function_count) = function;
  return function_count - 1;
}

const mr_function *mr_registered(int number) { return number >= 0 && number < function_count ? &functions[number] : NULL; }

/* Begins a step: `{"kind":{"of":…`. */
static mr_buffer *begin(const char *kind, int of) {
  step *made = GROW(steps, step_count);
  memset(made, 0, sizeof *made);
  mr_putf(&made->does, "{\"%s\":{\"of\":%d", kind, of);
  return &made->does;
}

static mr_stream end(void) {
  mr_puts(&steps[step_count - 1].does, "}}");
  return (mr_stream){step_count - 1};
}

static void put_member(mr_buffer *out, const char *name, const char *text) {
  mr_putf(out, ",\"%s\":", name);
  if (text) mr_put_string(out, mr_str_of(text));
  else mr_puts(out, "null");
}

static mr_stream next(const char *kind, mr_stream of, mr_function function) {
  mr_putf(begin(kind, of.step), ",\"function\":%d", mr_register(function));
  return end();
}

void mr_application_name(const char *name) { application_name = name; }

mr_stream mr_uid(mr_stream operator_, const char *uid) { return steps[operator_.step].uid = uid, operator_; }
mr_stream mr_name(mr_stream operator_, const char *name) { return steps[operator_.step].name = name, operator_; }
mr_stream mr_parallelism(mr_stream operator_, int parallelism) {
  return steps[operator_.step].parallelism = parallelism, operator_;
}

static const char *const record_names[] = {"text", "json", "csv", "msgpack"};

static void put_connector(mr_buffer *out, mr_connector connector) {
  put_member(out, "connector", connector.name);
  put_member(out, "records", record_names[connector.records]);
  mr_puts(out, ",\"options\":");
  mr_put_value(out, connector.options.length ? connector.options : mr_object(0));
}

mr_stream mr_read(mr_connector source) {
  step *made = GROW(steps, step_count);
  memset(made, 0, sizeof *made);
  mr_buffer options = {0};
  put_connector(&options, source);
  /* Skips the leading comma from put_connector, which only sinks need. */
  mr_putf(&made->does, "{\"source\":{");
  mr_puts(&made->does, options.data + 1);
  free(options.data);
  return end();
}

mr_stream mr_write(mr_stream records, mr_connector sink) {
  put_connector(begin("sink", records.step), sink);
  return end();
}

mr_stream mr_map(mr_stream records, mr_map_function function) {
  return next("map", records, (mr_function){.kind = MR_CALL_MAP, .is = {.map = function}});
}

mr_stream mr_filter(mr_stream records, mr_filter_function function) {
  return next("filter", records, (mr_function){.kind = MR_CALL_FILTER, .is = {.filter = function}});
}

mr_stream mr_process(mr_stream records, mr_process_function function) {
  return next("process", records, (mr_function){.kind = MR_CALL_PROCESS, .is = {.process = function}});
}

mr_stream mr_side_output(mr_stream records, const char *tag) {
  put_member(begin("side", records.step), "tag", tag);
  return end();
}

mr_stream mr_union(mr_stream one, mr_stream other) {
  step *made = GROW(steps, step_count);
  memset(made, 0, sizeof *made);
  mr_putf(&made->does, "{\"union\":{\"of\":[%d,%d]", one.step, other.step);
  return end();
}

mr_stream mr_timestamps(mr_stream records, mr_time_function function, int64_t out_of_order_ms) {
  int number = mr_register((mr_function){.kind = MR_CALL_TIME, .is = {.time = function}});
  mr_putf(begin("timestamps", records.step), ",\"function\":%d,\"delayMs\":%lld", number, (long long)out_of_order_ms);
  return end();
}

mr_stream mr_via(mr_stream records, const char *component, const char *operator_) {
  return mr_via_as(records, component, operator_, MR_JSON);
}

mr_stream mr_via_as(mr_stream records, const char *component, const char *operator_, mr_records crossing) {
  mr_buffer *out = begin("via", records.step);
  put_member(out, "component", component);
  put_member(out, "function", operator_);
  put_member(out, "records", record_names[crossing]);
  return end();
}

mr_keyed_stream mr_key_by(mr_stream records, mr_map_function function) {
  int number = function ? mr_register((mr_function){.kind = MR_CALL_MAP, .is = {.map = function}}) : -1;
  return (mr_keyed_stream){records.step, number};
}

static void put_keyed(mr_buffer *out, const char *name, mr_keyed_stream records) {
  mr_putf(out, "\"%s\":{\"of\":%d", name, records.step);
  if (records.function >= 0) mr_putf(out, ",\"by\":%d", records.function);
  mr_puts(out, "}");
}

/* Begins a step of a stream with keys. */
static mr_buffer *begin_keyed(const char *kind, mr_keyed_stream records) {
  step *made = GROW(steps, step_count);
  memset(made, 0, sizeof *made);
  mr_putf(&made->does, "{\"%s\":{", kind);
  put_keyed(&made->does, "of", records);
  return &made->does;
}

mr_stream mr_fold(mr_keyed_stream records, mr_fold_function function) {
  int number = mr_register((mr_function){.kind = MR_CALL_FOLD, .is = {.fold = function}});
  mr_putf(begin_keyed("fold", records), ",\"function\":%d", number);
  return end();
}

mr_stream mr_process_keyed(mr_keyed_stream records, mr_process_function function, mr_timer_function on_timer, int64_t ttl_ms) {
  int number = mr_register((mr_function){.kind = MR_CALL_KEYED, .is = {.process = function}, .on_timer = on_timer});
  mr_buffer *out = begin_keyed("processKeyed", records);
  mr_putf(out, ",\"function\":%d", number);
  if (ttl_ms > 0) mr_putf(out, ",\"ttlMs\":%lld", (long long)ttl_ms);
  return end();
}

mr_windows mr_end_of_input(void) { return (mr_windows){.kind = MR_END_OF_INPUT}; }
mr_windows mr_tumbling(int64_t size_ms) { return (mr_windows){.kind = MR_TUMBLING, .size_ms = size_ms}; }
mr_windows mr_sliding(int64_t size_ms, int64_t slide_ms) {
  return (mr_windows){.kind = MR_SLIDING, .size_ms = size_ms, .slide_ms = slide_ms};
}
mr_windows mr_session(int64_t gap_ms) { return (mr_windows){.kind = MR_SESSION, .size_ms = gap_ms}; }

/* Completes a step with its windows and its window function. */
static mr_stream windowed(mr_buffer *out, mr_windows windows, mr_function function) {
  static const char *const kinds[] = {"endOfInput", "tumbling", "sliding", "session"};
  mr_putf(out, ",\"windows\":{\"%s\":{", kinds[windows.kind]);
  if (windows.kind != MR_END_OF_INPUT) {
    mr_putf(out, "\"%s\":%lld", windows.kind == MR_SESSION ? "gapMs" : "sizeMs", (long long)windows.size_ms);
    if (windows.kind == MR_SLIDING) mr_putf(out, ",\"slideMs\":%lld", (long long)windows.slide_ms);
    if (windows.kind != MR_SESSION) mr_putf(out, ",\"offsetMs\":%lld", (long long)windows.offset_ms);
    mr_putf(out, ",\"processingTime\":%s", windows.processing_time ? "true" : "false");
  }
  mr_putf(out, "}},\"latenessMs\":%lld", (long long)windows.lateness_ms);
  put_member(out, "late", windows.late);
  mr_putf(out, ",\"function\":%d", mr_register(function));
  return end();
}

mr_stream mr_fold_window(mr_keyed_stream records, mr_windows windows, mr_fold_function function) {
  int fold = mr_register((mr_function){.kind = MR_CALL_FOLD_KEPT, .is = {.fold = function}});
  mr_buffer *out = begin_keyed("window", records);
  mr_putf(out, ",\"fold\":%d", fold);
  return windowed(out, windows, (mr_function){.kind = MR_CALL_FOLDED_WINDOW, .is = {.fold = function}});
}

mr_stream mr_process_window(mr_keyed_stream records, mr_windows windows, mr_window_function function) {
  return windowed(begin_keyed("window", records), windows, (mr_function){.kind = MR_CALL_WINDOW, .is = {.window = function}});
}

/* Begins a step of two streams with keys. */
static mr_buffer *begin_both(const char *kind, mr_keyed_stream first, mr_keyed_stream second) {
  mr_buffer *out = begin_keyed(kind, first);
  mr_puts(out, ",");
  put_keyed(out, "with", second);
  return out;
}

mr_stream mr_join(mr_keyed_stream first, mr_keyed_stream second, mr_windows windows, mr_join_function function) {
  mr_buffer *out = begin_both("coGroup", first, second);
  return windowed(out, windows, (mr_function){.kind = MR_CALL_JOINED_WINDOW, .is = {.join = function}});
}

mr_stream mr_co_group(mr_keyed_stream first, mr_keyed_stream second, mr_windows windows, mr_co_group_function function) {
  mr_buffer *out = begin_both("coGroup", first, second);
  return windowed(out, windows, (mr_function){.kind = MR_CALL_CO_GROUP, .is = {.co_group = function}});
}

mr_stream mr_interval_join(mr_keyed_stream first, mr_keyed_stream second, mr_interval interval, mr_join_function function) {
  mr_buffer *out = begin_both("intervalJoin", first, second);
  mr_putf(out, ",\"fromMs\":%lld,\"toMs\":%lld", (long long)interval.from_ms, (long long)interval.to_ms);
  put_member(out, "late", interval.late);
  mr_putf(out, ",\"function\":%d", mr_register((mr_function){.kind = MR_CALL_PAIR, .is = {.join = function}}));
  return end();
}

static void put_steps(mr_buffer *out, const step *first, int count) {
  for (int at = 0; at < count; at++) {
    const step *written = &first[at];
    mr_puts(out, at ? ",{\"does\":" : "{\"does\":");
    mr_put(out, written->does.data, written->does.length);
    if (written->uid) put_member(out, "uid", written->uid);
    if (written->name) put_member(out, "name", written->name);
    if (written->parallelism) mr_putf(out, ",\"parallelism\":%d", written->parallelism);
    mr_puts(out, "}");
  }
}

static void free_steps(void) {
  for (int at = 0; at < step_count; at++) free(steps[at].does.data);
  free(steps);
  steps = NULL;
  step_count = 0;
}

void mr_offer_operator(const char *name, mr_build_function build) { mr_offer_operator_as(name, build, MR_JSON); }

void mr_offer_operator_as(const char *name, mr_build_function build, mr_records crossing) {
  step *outer = steps;
  int outer_count = step_count;
  steps = NULL;
  step_count = 0;
  /* Step 0 stands for the incoming records. */
  memset(GROW(steps, step_count), 0, sizeof *steps);
  int output = build((mr_stream){0}).step;
  mr_puts(&operators, operators.length ? ",{\"name\":" : "{\"name\":");
  mr_put_string(&operators, mr_str_of(name));
  put_member(&operators, "records", record_names[crossing]);
  mr_puts(&operators, ",\"steps\":[");
  put_steps(&operators, steps + 1, step_count - 1);
  mr_putf(&operators, "],\"output\":%d}", output);
  free_steps();
  steps = outer;
  step_count = outer_count;
}

/* ---- Arguments ---- */

static mr_value asked(const mr_args *args, const char *name) {
  mr_puts(args->asked, args->asked->length ? "," : "");
  mr_put_string(args->asked, mr_str_of(name));
  return mr_member(args->given, name);
}

bool mr_has_argument(const mr_args *args, const char *name) { return !mr_is_null(asked(args, name)); }

const char *mr_argument(const mr_args *args, const char *name, const char *otherwise) {
  mr_value values = asked(args, name);
  if (mr_is_null(values)) {
    if (!otherwise) mr_fail("argument --%s is missing", name);
    return otherwise ? otherwise : "";
  }
  mr_value value = mr_item(values, 0);
  if (mr_length(values) > 1) mr_fail("argument --%s is given more than once", name);
  if (mr_is_null(value)) mr_fail("argument --%s needs a value", name);
  return mr_c_string(mr_as_str(value));
}

mr_value mr_inputs(const mr_args *args) {
  mr_value inputs = asked(args, "input");
  if (!mr_is_null(inputs)) return inputs;
  mr_fail("argument --input is missing; give it once for each path");
  return mr_list(0);
}

const char *mr_output_folder(const mr_args *args) { return mr_argument(args, "output", NULL); }

/* ---- Files ---- */

static mr_value text(const char *value) { return mr_string(mr_str_of(value)); }

mr_connector mr_read_lines(mr_value paths) {
  return (mr_connector){"file", MR_TEXT, mr_object(2, "paths", paths, "format", text("lines"))};
}

mr_connector mr_read_json(mr_value paths) {
  return (mr_connector){"file", MR_JSON, mr_object(2, "paths", paths, "format", text("json-lines"))};
}

mr_connector mr_read_csv(mr_value paths, mr_value columns) {
  return (mr_connector){"file", MR_CSV, mr_object(3, "paths", paths, "format", text("csv"), "columns", columns)};
}

mr_connector mr_write_lines(const char *folder) { return (mr_connector){"file", MR_TEXT, mr_object(1, "path", text(folder))}; }

mr_connector mr_write_json(const char *folder) {
  return (mr_connector){"file", MR_JSON, mr_object(2, "path", text(folder), "suffix", text(".jsonl"))};
}

mr_connector mr_write_csv(const char *folder) {
  return (mr_connector){"file", MR_CSV, mr_object(2, "path", text(folder), "suffix", text(".csv"))};
}

/* ---- The plan ---- */

bool mr_build(const char *context, mr_buffer *out) {
  mr_buffer names = {0};
  mr_args args = {mr_member(mr_value_at(context), "args"), &names};
  function_count = 0;
  operators.length = 0;
  application_name = NULL;
  mr_application(&args);
  mr_puts(out, "{\"steps\":[");
  put_steps(out, steps, step_count);
  mr_puts(out, "],\"operators\":[");
  mr_put(out, operators.data ? operators.data : "", operators.length);
  mr_puts(out, "],\"args\":[");
  mr_put(out, names.data ? names.data : "", names.length);
  mr_puts(out, "]");
  put_member(out, "name", application_name);
  mr_puts(out, "}");
  free(names.data);
  free_steps();
  return !mr_failure;
}
