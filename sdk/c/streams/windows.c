/* Windows, their triggers, and joins in windows. */
#include "plan.h"

mr_windows mr_end_of_input(void) { return (mr_windows){.kind = MR_END_OF_INPUT}; }
mr_windows mr_tumbling(int64_t size_ms) { return (mr_windows){.kind = MR_TUMBLING, .size_ms = size_ms}; }
mr_windows mr_sliding(int64_t size_ms, int64_t slide_ms) {
  return (mr_windows){.kind = MR_SLIDING, .size_ms = size_ms, .slide_ms = slide_ms};
}
mr_windows mr_session(int64_t gap_ms) { return (mr_windows){.kind = MR_SESSION, .size_ms = gap_ms}; }

mr_windows mr_count_windows(int64_t records) {
  return (mr_windows){.kind = MR_END_OF_INPUT, .trigger = {.fires = MR_EVERY_RECORDS, .every = records, .purges = true}};
}

mr_windows mr_sliding_count_windows(int64_t size, int64_t slide) {
  return (mr_windows){.kind = MR_SLIDING_COUNT, .size_ms = size, .slide_ms = slide};
}

mr_windows mr_session_by(mr_time_function gap) {
  if (!gap) mr_fail("mr_session_by needs a function");
  return (mr_windows){.kind = MR_SESSION, .gap = gap};
}

mr_trigger mr_custom_trigger(mr_trigger_function function) { return (mr_trigger){.fires = MR_BY_FUNCTION, .function = function}; }

static void put_trigger(mr_buffer *out, mr_trigger trigger) {
  static const char *const kinds[] = {NULL, "count", "eventTime", "processingTime", "own"};
  if ((trigger.fires == MR_BY_FUNCTION) != (trigger.function != NULL))
    mr_fail("a trigger must have a `function` if and only if it is MR_BY_FUNCTION");
  if (trigger.fires == MR_AT_END) {
    if (trigger.every || trigger.purges) mr_fail("a trigger needs `fires`, such as MR_EVERY_RECORDS");
    return;
  }
  if (trigger.fires == MR_BY_FUNCTION) {
    trigger.every = mr_register((mr_function){.kind = MR_CALL_TRIGGER, .is = {.trigger = trigger.function}});
  } else if (trigger.every < 1 || (trigger.fires == MR_EVERY_RECORDS && trigger.every > UINT32_MAX)) {
    mr_fail("a window cannot fire every %lld: give 1 to 4294967295 records, or at least 1 ms", (long long)trigger.every);
  }
  mr_putf(out, ",\"trigger\":{\"fires\":{\"%s\":%lld},\"purges\":%s}", kinds[trigger.fires], (long long)trigger.every,
          trigger.purges ? "true" : "false");
}

static void put_counts(mr_buffer *out, mr_windows windows) {
  if (windows.size_ms < 1 || windows.size_ms > UINT32_MAX || windows.slide_ms < 1 || windows.slide_ms > UINT32_MAX) {
    mr_fail("the size and the slide of count windows are 1 to 4294967295 records");
  }
  if (windows.trigger.fires != MR_AT_END || windows.lateness_ms || windows.late || windows.offset_ms || windows.processing_time) {
    mr_fail("sliding count windows do not support a trigger, a clock or late records");
  }
  mr_putf(out, "\"size\":%lld,\"slide\":%lld", (long long)windows.size_ms, (long long)windows.slide_ms);
}

/* Completes a step with its windows and its window function. */
static mr_stream windowed(mr_buffer *out, mr_windows windows, mr_function function) {
  static const char *const kinds[] = {"endOfInput", "tumbling", "sliding", "session", "count"};
  if (windows.gap && (windows.kind != MR_SESSION || windows.size_ms)) mr_fail("only sessions without `size_ms` take a `gap`");
  mr_putf(out, ",\"windows\":{\"%s\":{", kinds[windows.kind]);
  if (windows.kind == MR_SLIDING_COUNT) {
    put_counts(out, windows);
  } else if (windows.kind != MR_END_OF_INPUT) {
    mr_putf(out, "\"%s\":%lld", windows.kind == MR_SESSION ? "gapMs" : "sizeMs", (long long)windows.size_ms);
    if (windows.kind == MR_SLIDING) mr_putf(out, ",\"slideMs\":%lld", (long long)windows.slide_ms);
    if (windows.kind != MR_SESSION) mr_putf(out, ",\"offsetMs\":%lld", (long long)windows.offset_ms);
    if (windows.gap) mr_putf(out, ",\"gap\":%d", mr_register((mr_function){.kind = MR_CALL_GAP, .is = {.time = windows.gap}}));
    mr_putf(out, ",\"processingTime\":%s", windows.processing_time ? "true" : "false");
  }
  mr_putf(out, "}},\"latenessMs\":%lld", (long long)windows.lateness_ms);
  mr_put_member(out, "late", windows.late);
  put_trigger(out, windows.trigger);
  return mr_end_with(function);
}

mr_stream mr_fold_window(mr_keyed_stream records, mr_windows windows, mr_fold_function function) {
  return mr_aggregate_window(records, windows, function, NULL);
}

mr_stream mr_aggregate_window(mr_keyed_stream records, mr_windows windows, mr_fold_function function, mr_merge_function merge) {
  mr_buffer *out = mr_begin_keyed("window", records);
  mr_putf(out, ",\"fold\":%d", mr_register((mr_function){.kind = MR_CALL_FOLD_KEPT, .is = {.fold = function}}));
  mr_function merging = {.kind = MR_CALL_MERGE, .is = {.fold = function}, .merge = merge};
  if (merge && windows.kind != MR_SLIDING_COUNT) mr_putf(out, ",\"merge\":%d", mr_register(merging));
  return windowed(out, windows, (mr_function){.kind = MR_CALL_FOLDED_WINDOW, .is = {.fold = function}});
}

static mr_stream window_best(mr_keyed_stream records, mr_windows windows, mr_compare_function compare, bool wants_greatest) {
  if (!compare) mr_fail("mr_min_by_window and mr_max_by_window need a function that compares two records");
  mr_function function = {.kind = MR_CALL_FOLD_KEPT, .compare = compare, .wants_greatest = wants_greatest};
  mr_buffer *out = mr_begin_keyed("window", records);
  mr_putf(out, ",\"fold\":%d", mr_register(function));
  function.kind = MR_CALL_FOLDED_WINDOW;
  return windowed(out, windows, function);
}

mr_stream mr_min_by_window(mr_keyed_stream records, mr_windows windows, mr_compare_function compare) {
  return window_best(records, windows, compare, false);
}

mr_stream mr_max_by_window(mr_keyed_stream records, mr_windows windows, mr_compare_function compare) {
  return window_best(records, windows, compare, true);
}

mr_stream mr_process_window(mr_keyed_stream records, mr_windows windows, mr_window_function function) {
  return windowed(mr_begin_keyed("window", records), windows, (mr_function){.kind = MR_CALL_WINDOW, .is = {.window = function}});
}

static mr_stream co_grouped(mr_keyed_stream first, mr_keyed_stream second, mr_windows windows, mr_function function) {
  if (windows.trigger.fires != MR_AT_END || windows.kind == MR_SLIDING_COUNT || windows.gap) {
    mr_fail("mr_join and mr_co_group take neither triggers nor count windows, nor a gap that depends on the record");
  }
  return windowed(mr_begin_both("coGroup", first, second), windows, function);
}

mr_stream mr_join(mr_keyed_stream first, mr_keyed_stream second, mr_windows windows, mr_join_function function) {
  return co_grouped(first, second, windows, (mr_function){.kind = MR_CALL_JOINED_WINDOW, .is = {.join = function}});
}

mr_stream mr_co_group(mr_keyed_stream first, mr_keyed_stream second, mr_windows windows, mr_co_group_function function) {
  return co_grouped(first, second, windows, (mr_function){.kind = MR_CALL_CO_GROUP, .is = {.co_group = function}});
}
