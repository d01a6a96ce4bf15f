/* Calls functions for records and windows. A failure gets the record that caused it. */
#include "context.h"

mr_value mr_contest(const mr_function *function, mr_value best, mr_value record) {
  /* The first record is compared too, so that a failure is its own. */
  int order = function->compare(record, mr_is_null(best) ? record : mr_item(best, 0));
  bool wins = mr_is_null(best) || (function->wants_greatest ? order > 0 : order < 0);
  return wins ? mr_list(1, record) : best;
}

void mr_emit_best(mr_context *context, mr_value record) {
  mr_set_state(context, mr_contest(context->function, mr_state(context), record));
  mr_emit(context, mr_item(mr_state(context), 0));
}

static mr_value fold_one(const mr_function *function, mr_value state, mr_value record, const mr_mark *mark) {
  state = function->compare ? mr_contest(function, state, record) : function->is.fold(state, record);
  if (mr_failure) mr_blame("record", record);
  mr_release_since(mark, &state);
  return state;
}

static mr_value fold(const mr_function *function, mr_value state, mr_value records) {
  mr_value record;
  mr_mark mark = mr_memory_mark();
  while (!mr_failure && mr_next(&records, &record)) state = fold_one(function, state, record, &mark);
  return state;
}

/* Returns the state of a window's contents: a state, and records that are not in it yet. */
static mr_value fold_kept(const mr_function *function, mr_value kept) {
  return fold(function, mr_item(kept, 0), mr_item(kept, 1));
}

static mr_value merged(const mr_function *function, mr_value both) {
  mr_value one = fold_kept(function, mr_item(both, 0)), other = fold_kept(function, mr_item(both, 1));
  if (mr_failure || mr_is_null(one)) return other;
  if (mr_is_null(other)) return one;
  mr_value state = function->merge(one, other);
  if (mr_failure) mr_blame("states", mr_list(2, one, other));
  return state;
}

static mr_value gap(const mr_function *function, mr_value record) {
  int64_t gap_ms = function->is.time(record);
  if (gap_ms < 1) mr_fail("the gap of a session has to be at least 1 ms, but is %lld", (long long)gap_ms);
  return mr_integer(gap_ms);
}

/* Calls a function that gets a record with its timestamp, or with the number of subtasks. */
static mr_value with_number(const mr_function *function, mr_value record, int64_t number) {
  if (function->kind == MR_CALL_WATERMARK) {
    int64_t watermark = INT64_MIN;
    return function->is.watermark(record, number, &watermark) ? mr_integer(watermark) : mr_null();
  }
  int subtask = function->is.partition(record, (int)number);
  if (subtask < 0 || subtask >= number) mr_fail("the partitioner returned %d, but the subtasks are 0 to %d", subtask, (int)number - 1);
  return mr_integer(subtask);
}

/* Writes the output for one item of the input. */
static void answer(const mr_function *function, mr_value item, mr_buffer *out) {
  switch (function->kind) {
    case MR_CALL_MAP: mr_put_value(out, function->is.map(item)); break;
    case MR_CALL_FILTER: mr_put_value(out, mr_bool(function->is.filter(item))); break;
    case MR_CALL_TIME: mr_putf(out, "%lld", (long long)function->is.time(item)); break;
    case MR_CALL_PAIR: mr_put_value(out, function->is.join(mr_item(item, 0), mr_item(item, 1))); break;
    case MR_CALL_GAP: mr_put_value(out, gap(function, item)); break;
    case MR_CALL_WATERMARK:
    case MR_CALL_PARTITION: {
      int64_t number = mr_as_integer(mr_item(item, 1));
      item = mr_item(item, 0);
      mr_put_value(out, with_number(function, item, number));
      break;
    }
    default: {
      /* The output is the state after each record. */
      mr_value state = mr_item(item, 0), records = mr_item(item, 1), record;
      mr_mark mark = mr_memory_mark();
      for (const char *between = "["; !mr_failure && mr_next(&records, &record); between = ",") {
        state = fold_one(function, state, record, &mark);
        mr_puts(out, between);
        mr_put_value(out, state);
      }
      mr_puts(out, "]");
      return;
    }
  }
  if (mr_failure) mr_blame(function->kind == MR_CALL_PAIR ? "records" : "record", item);
}

static void call_each(const mr_function *function, mr_value items, mr_buffer *out) {
  mr_value item;
  mr_mark mark = mr_memory_mark();
  mr_puts(out, "[");
  for (const char *between = ""; !mr_failure && mr_next(&items, &item); between = ",") {
    mr_puts(out, between);
    answer(function, item, out);
    mr_release_since(&mark, NULL);
  }
  mr_puts(out, "]");
}

static void join(mr_join_function function, mr_value first, mr_value second, mr_context *context) {
  mr_value one, other;
  mr_mark mark = mr_memory_mark();
  while (!mr_failure && mr_next(&first, &one)) {
    for (mr_value others = second; !mr_failure && mr_next(&others, &other);) {
      mr_emit(context, function(one, other));
      if (mr_failure) mr_blame("records", mr_list(2, one, other));
      mr_release_since(&mark, NULL);
    }
  }
}

/* Calls a function for one item: a record with its timestamp, or a window that has ended. */
static void process(const mr_function *function, mr_value item, mr_context *context) {
  if (function->kind == MR_CALL_PROCESS) {
    mr_value record;
    mr_next(&item, &record);
    mr_next(&item, &context->timestamp);
    function->is.process(context, record);
    if (mr_failure) mr_blame("record", record);
    return;
  }
  mr_value key, bounds, state, records;
  mr_next(&item, &key);
  mr_next(&item, &bounds);
  mr_next(&item, &state);
  mr_next(&item, &records);
  if (function->kind == MR_CALL_FOLDED_WINDOW) {
    state = fold(function, state, records);
    if (!function->compare) mr_emit(context, mr_list(3, key, state, bounds));
    else if (!mr_is_null(state)) mr_emit(context, mr_item(state, 0));
    return;
  }
  mr_window times = {mr_as_integer(mr_item(bounds, 0)), mr_as_integer(mr_item(bounds, 1))};
  const mr_window *window = mr_is_null(bounds) ? NULL : &times;
  /* For two streams, the core sends the first stream's records in place of a state. */
  if (function->kind == MR_CALL_JOINED_WINDOW) {
    join(function->is.join, state, records, context);
  } else if (function->kind == MR_CALL_CO_GROUP) {
    function->is.co_group(context, key, state, records, window);
    if (mr_failure) mr_blame("records", mr_list(2, state, records));
  } else {
    function->is.window(context, key, records, window);
    if (mr_failure) mr_blame("records", records);
  }
}

static void call_process(const mr_function *function, mr_value items, mr_buffer *out) {
  mr_context context = {.function = function, .out = out, .timestamp = mr_null()};
  mr_value item;
  mr_mark mark = mr_memory_mark();
  mr_puts(out, "{\"outputs\":[");
  for (const char *between = "["; !mr_failure && mr_next(&items, &item); between = ",[") {
    mr_puts(out, between);
    context.has_emitted = false;
    process(function, item, &context);
    mr_release_since(&mark, NULL);
    mr_puts(out, "]");
  }
  mr_puts(out, "]");
  mr_put_accumulated(&context);
  mr_puts(out, "}");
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
    case MR_CALL_CONNECTED:
    case MR_CALL_KEYED: mr_call_events(function, given, out); break;
    case MR_CALL_CUSTOM: mr_call_custom(function->custom, given, out); break;
    case MR_CALL_FOLD_KEPT: mr_put_value(out, fold_kept(function, given)); break;
    case MR_CALL_MERGE: mr_put_value(out, merged(function, given)); break;
    case MR_CALL_TRIGGER: mr_call_trigger(function, given, out); break;
    case MR_CALL_OPEN: mr_call_open(function, given, out); break;
    case MR_CALL_CHECK: mr_call_check(function, given, out); break;
    default: call_each(function, given, out);
  }
  return !mr_failure;
}
