/* Operators of streams with keys, other than windows. */
#include "plan.h"

mr_keyed_stream mr_key_by(mr_stream records, mr_map_function function) {
  int number = function ? mr_register((mr_function){.kind = MR_CALL_MAP, .is = {.map = function}}) : -1;
  return (mr_keyed_stream){mr_input(records), number};
}

mr_keyed_stream mr_all_keys(mr_stream records) { return (mr_keyed_stream){mr_input(records), MR_ALL_KEYS}; }

mr_stream mr_by_key(mr_keyed_stream records) {
  mr_buffer members = {0};
  mr_put_keyed(&members, "of", records);
  return mr_route("byKey", members);
}

mr_stream mr_fold(mr_keyed_stream records, mr_fold_function function) {
  mr_begin_keyed("fold", records);
  return mr_end_with((mr_function){.kind = MR_CALL_FOLD, .is = {.fold = function}});
}

static mr_stream end_keyed(mr_buffer *out, mr_function function, int64_t ttl_ms) {
  if (ttl_ms > 0) mr_putf(out, ",\"ttlMs\":%lld", (long long)ttl_ms);
  function.kind = MR_CALL_KEYED;
  return mr_end_with(function);
}

mr_stream mr_process_keyed(mr_keyed_stream records, mr_process_function function, mr_timer_function on_timer, int64_t ttl_ms) {
  mr_buffer *out = mr_begin_keyed("processKeyed", records);
  return end_keyed(out, (mr_function){.is = {.process = function}, .on_timer = on_timer}, ttl_ms);
}

static mr_stream running_best(mr_keyed_stream records, mr_compare_function compare, bool wants_greatest) {
  if (!compare) mr_fail("mr_min_by and mr_max_by need a function that compares two records");
  mr_function function = {.is = {.process = mr_emit_best}, .compare = compare, .wants_greatest = wants_greatest};
  return end_keyed(mr_begin_keyed("processKeyed", records), function, 0);
}

mr_stream mr_min_by(mr_keyed_stream records, mr_compare_function compare) { return running_best(records, compare, false); }
mr_stream mr_max_by(mr_keyed_stream records, mr_compare_function compare) { return running_best(records, compare, true); }

mr_stream mr_connect_keyed(mr_keyed_stream first, mr_keyed_stream second, mr_process_function on_first,
                           mr_process_function on_second, mr_timer_function on_timer, int64_t ttl_ms) {
  mr_function function = {.is = {.process = on_first}, .on_second = on_second, .on_timer = on_timer};
  return end_keyed(mr_begin_both("processKeyed", first, second), function, ttl_ms);
}

mr_stream mr_connect_keyed_broadcast(mr_keyed_stream records, mr_stream broadcast, mr_process_function on_record,
                                     mr_process_function on_broadcast, mr_timer_function on_timer, int64_t ttl_ms) {
  mr_function function = {.is = {.process = on_record}, .on_second = on_broadcast, .on_timer = on_timer, .has_broadcast = true};
  int second = mr_input(broadcast);
  mr_buffer *out = mr_begin_keyed("processKeyed", records);
  mr_putf(out, ",\"broadcast\":%d", second);
  return end_keyed(out, function, ttl_ms);
}

mr_stream mr_interval_join(mr_keyed_stream first, mr_keyed_stream second, mr_interval interval, mr_join_function function) {
  mr_buffer *out = mr_begin_both("intervalJoin", first, second);
  mr_putf(out, ",\"fromMs\":%lld,\"toMs\":%lld", (long long)interval.from_ms, (long long)interval.to_ms);
  mr_put_member(out, "late", interval.late);
  return mr_end_with((mr_function){.kind = MR_CALL_PAIR, .is = {.join = function}});
}
