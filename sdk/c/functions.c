/* Calls an application's functions for many records at once. sdk/core/src/functions.rs describes inputs and outputs. */
#include <stdlib.h>
#include <string.h>

#include "internal.h"

/* A key that occurs in a call, and the key's state. */
typedef struct {
  mr_value key, state;
  bool is_written;
} keyed;

typedef struct {
  const char *name;
  mr_accumulator kind;
  double number;
  long count;
} accumulated;

enum { ACCUMULATORS_MAX = 32 };

struct mr_context {
  mr_buffer *out;
  /* Whether anything was emitted for the current record. */
  bool has_emitted;
  mr_value timestamp;
  keyed *keys;
  int place;
  mr_buffer timers;
  int64_t watermark, now;
  accumulated accumulators[ACCUMULATORS_MAX];
  int accumulator_count;
};

static void emit(mr_context *context, mr_value record, const int64_t *timestamp, const char *tag) {
  mr_puts(context->out, context->has_emitted ? ",[" : "[");
  context->has_emitted = true;
  mr_put_value(context->out, record);
  if (timestamp) mr_putf(context->out, ",%lld", (long long)*timestamp);
  if (tag) {
    mr_puts(context->out, ",null,");
    mr_put_string(context->out, mr_str_of(tag));
  }
  mr_puts(context->out, "]");
}

void mr_emit(mr_context *context, mr_value record) { emit(context, record, NULL, NULL); }
void mr_emit_at(mr_context *context, mr_value record, int64_t timestamp) { emit(context, record, &timestamp, NULL); }
void mr_output(mr_context *context, const char *tag, mr_value record) { emit(context, record, NULL, tag); }

bool mr_timestamp(const mr_context *context, int64_t *timestamp) {
  if (mr_is_null(context->timestamp)) return false;
  *timestamp = mr_as_integer(context->timestamp);
  return true;
}

void mr_accumulate(mr_context *context, mr_accumulator kind, const char *name, double number) {
  int at = 0;
  while (at < context->accumulator_count && strcmp(context->accumulators[at].name, name)) at++;
  accumulated *known = &context->accumulators[at];
  if (at == ACCUMULATORS_MAX) {
    mr_fail("accumulator '%s' exceeds the limit: an operator may have %d", name, ACCUMULATORS_MAX);
  } else if (at == context->accumulator_count) {
    *known = (accumulated){name, kind, number, 1};
    context->accumulator_count++;
  } else if (known->kind != kind) {
    mr_fail("accumulator '%s' is used as two kinds; give each its own name", name);
  } else {
    bool is_less = number < known->number;
    if (kind == MR_MINIMUM || kind == MR_MAXIMUM) known->number = is_less == (kind == MR_MINIMUM) ? number : known->number;
    else known->number += number;
    known->count++;
  }
}

mr_value mr_key(const mr_context *context) { return context->keys[context->place].key; }
mr_value mr_state(const mr_context *context) { return context->keys[context->place].state; }

void mr_set_state(mr_context *context, mr_value state) {
  keyed *key = &context->keys[context->place];
  key->state = state;
  key->is_written = true;
}

static void timer(mr_context *context, int64_t at, mr_clock clock, const char *is_set) {
  const char *name = clock == MR_EVENT_TIME ? "event" : "processing";
  if (context->timers.length) mr_puts(&context->timers, ",");
  mr_putf(&context->timers, "[%d,\"%s\",%lld,%s]", context->place, name, (long long)at, is_set);
}

void mr_set_timer(mr_context *context, int64_t at, mr_clock clock) { timer(context, at, clock, "true"); }
void mr_delete_timer(mr_context *context, int64_t at, mr_clock clock) { timer(context, at, clock, "false"); }
int64_t mr_watermark(const mr_context *context) { return context->watermark; }
int64_t mr_now(const mr_context *context) { return context->now; }

/* Writes the accumulators: the last field in the reply of a function that has a context. */
static void put_accumulated(mr_context *context) {
  static const char *const kinds[] = {"count", "sum", "minimum", "maximum", "average"};
  mr_puts(context->out, ",\"accumulated\":[");
  for (int at = 0; at < context->accumulator_count; at++) {
    const accumulated *added = &context->accumulators[at];
    mr_puts(context->out, at ? ",[" : "[");
    mr_put_string(context->out, mr_str_of(added->name));
    mr_putf(context->out, ",\"%s\",%.17g,%ld]", kinds[added->kind], added->number, added->count);
  }
  mr_puts(context->out, "]");
}

static mr_value fold(const mr_function *function, mr_value state, mr_value records) {
  mr_value record;
  while (!mr_failure && mr_next(&records, &record)) state = function->is.fold(state, record);
  return state;
}

/* Writes the output for one item of the input. */
static void answer(const mr_function *function, mr_value item, mr_buffer *out) {
  switch (function->kind) {
    case MR_CALL_MAP: mr_put_value(out, function->is.map(item)); break;
    case MR_CALL_FILTER: mr_put_value(out, mr_bool(function->is.filter(item))); break;
    case MR_CALL_TIME: mr_putf(out, "%lld", (long long)function->is.time(item)); break;
    case MR_CALL_PAIR: mr_put_value(out, function->is.join(mr_item(item, 0), mr_item(item, 1))); break;
    default: {
      /* The output is the state after each record. */
      mr_value state = mr_item(item, 0), records = mr_item(item, 1), record;
      for (const char *between = "["; !mr_failure && mr_next(&records, &record); between = ",") {
        state = function->is.fold(state, record);
        mr_puts(out, between);
        mr_put_value(out, state);
      }
      mr_puts(out, "]");
    }
  }
}

static void call_each(const mr_function *function, mr_value items, mr_buffer *out) {
  mr_value item;
  mr_puts(out, "[");
  for (const char *between = ""; !mr_failure && mr_next(&items, &item); between = ",") {
    mr_puts(out, between);
    answer(function, item, out);
  }
  mr_puts(out, "]");
}

static void join(mr_join_function function, mr_value first, mr_value second, mr_context *context) {
  mr_value one, other;
  while (!mr_failure && mr_next(&first, &one)) {
    for (mr_value others = second; !mr_failure && mr_next(&others, &other);) mr_emit(context, function(one, other));
  }
}

/* Calls a function for one item: a record with its timestamp, or a window that has ended. */
static void process(const mr_function *function, mr_value item, mr_context *context) {
  if (function->kind == MR_CALL_PROCESS) {
    mr_value record;
    mr_next(&item, &record);
    mr_next(&item, &context->timestamp);
    function->is.process(context, record);
    return;
  }
  mr_value key, bounds, state, records;
  mr_next(&item, &key);
  mr_next(&item, &bounds);
  mr_next(&item, &state);
  mr_next(&item, &records);
  if (function->kind == MR_CALL_FOLDED_WINDOW) {
    mr_emit(context, mr_list(3, key, fold(function, state, records), bounds));
    return;
  }
  mr_window times = {mr_as_integer(mr_item(bounds, 0)), mr_as_integer(mr_item(bounds, 1))};
  const mr_window *window = mr_is_null(bounds) ? NULL : &times;
  /* For two streams, the core sends the first stream's records in place of a state. */
  if (function->kind == MR_CALL_JOINED_WINDOW) join(function->is.join, state, records, context);
  else if (function->kind == MR_CALL_CO_GROUP) function->is.co_group(context, key, state, records, window);
  else function->is.window(context, key, records, window);
}

static void call_process(const mr_function *function, mr_value items, mr_buffer *out) {
  mr_context context = {.out = out, .timestamp = mr_null()};
  mr_value item;
  mr_puts(out, "{\"outputs\":[");
  for (const char *between = "["; !mr_failure && mr_next(&items, &item); between = ",[") {
    mr_puts(out, between);
    context.has_emitted = false;
    process(function, item, &context);
    mr_puts(out, "]");
  }
  mr_puts(out, "]");
  put_accumulated(&context);
  mr_puts(out, "}");
}

static int64_t watermark_of(mr_value text) {
  if (mr_is_null(text)) return INT64_MIN;
  return *text.json == '"' ? INT64_MAX : mr_as_integer(text);
}

static void call_keyed(const mr_function *function, mr_value given, mr_buffer *out) {
  mr_value keys = mr_member(given, "keys"), events = mr_member(given, "events"), item;
  mr_context context = {.out = out, .timestamp = mr_null(), .now = mr_as_integer(mr_member(given, "now"))};
  context.watermark = watermark_of(mr_member(given, "watermark"));
  int count = (int)mr_length(keys);
  context.keys = mr_allocate((size_t)count * sizeof *context.keys);
  for (int at = 0; mr_next(&keys, &item); at++) context.keys[at] = (keyed){mr_item(item, 0), mr_item(item, 1), false};
  mr_puts(out, "{\"outputs\":[");
  for (const char *between = "["; !mr_failure && mr_next(&events, &item); between = ",[") {
    mr_puts(out, between);
    context.has_emitted = false;
    context.place = (int)mr_as_integer(mr_item(item, 0));
    context.timestamp = mr_item(item, 2);
    mr_value clock = mr_item(item, 3);
    if (mr_is_null(clock)) function->is.process(&context, mr_item(item, 1));
    else if (function->on_timer) function->on_timer(&context, clock.json[1] == 'e' ? MR_EVENT_TIME : MR_PROCESSING_TIME);
    mr_puts(out, "]");
  }
  mr_puts(out, "],\"states\":[");
  const char *between = "";
  for (int at = 0; at < count; at++) {
    if (!context.keys[at].is_written) continue;
    mr_putf(out, "%s[%d,", between, at);
    mr_put_value(out, context.keys[at].state);
    mr_puts(out, ",true]");
    between = ",";
  }
  mr_puts(out, "],\"timers\":[");
  mr_put(out, context.timers.data ? context.timers.data : "", context.timers.length);
  mr_puts(out, "]");
  put_accumulated(&context);
  mr_puts(out, "}");
  free(context.timers.data);
}

bool mr_call(int number, mr_value given, mr_buffer *out) {
  const mr_function *function = mr_registered(number);
  if (!function) {
    mr_fail("there is no function %d", number);
    return false;
  }
  switch (function->kind) {
    case MR_CALL_PROCESS:
    case MR_CALL_FOLDED_WINDOW:
    case MR_CALL_JOINED_WINDOW:
    case MR_CALL_CO_GROUP:
    case MR_CALL_WINDOW: call_process(function, given, out); break;
    case MR_CALL_KEYED: call_keyed(function, given, out); break;
    case MR_CALL_FOLD_KEPT: mr_put_value(out, fold(function, mr_item(given, 0), mr_item(given, 1))); break;
    default: call_each(function, given, out);
  }
  return !mr_failure;
}
