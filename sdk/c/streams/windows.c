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

static void put_trigger(mr_buffer *out, mr_trigger trigger) {
  static const char *const kinds[] = {NULL, "count", "eventTime", "processingTime"};
  if (trigger.fires == MR_AT_END) {
    if (trigger.every || trigger.purges) mr_fail("a trigger needs `fires`, such as MR_EVERY_RECORDS");
    return;
  }
  if (trigger.every < 1 || (trigger.fires == MR_EVERY_RECORDS && trigger.every > UINT32_MAX)) {
    mr_fail("a window cannot fire every %lld: give 1 to 4294967295 records, or at least 1 ms", (long long)trigger.every);
  }
  mr_putf(out, ",\"trigger\":{\"fires\":{\"%s\":%lld},\"purges\":%s}", kinds[trigger.fires], (long long)trigger.every,
          trigger.purges ? "true" : "false");
}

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
  if (merge) mr_putf(out, ",\"merge\":%d", mr_register(merging));
  return windowed(out, windows, (mr_function){.kind = MR_CALL_FOLDED_WINDOW, .is = {.fold = function}});
}

mr_stream mr_process_window(mr_keyed_stream records, mr_windows windows, mr_window_function function) {
  return windowed(mr_begin_keyed("window", records), windows, (mr_function){.kind = MR_CALL_WINDOW, .is = {.window = function}});
}

static mr_stream co_grouped(mr_keyed_stream first, mr_keyed_stream second, mr_windows windows, mr_function function) {
  if (windows.trigger.fires != MR_AT_END) mr_fail("mr_join and mr_co_group take neither triggers nor count windows");
  return windowed(mr_begin_both("coGroup", first, second), windows, function);
}

mr_stream mr_join(mr_keyed_stream first, mr_keyed_stream second, mr_windows windows, mr_join_function function) {
  return co_grouped(first, second, windows, (mr_function){.kind = MR_CALL_JOINED_WINDOW, .is = {.join = function}});
}

mr_stream mr_co_group(mr_keyed_stream first, mr_keyed_stream second, mr_windows windows, mr_co_group_function function) {
  return co_grouped(first, second, windows, (mr_function){.kind = MR_CALL_CO_GROUP, .is = {.co_group = function}});
}
