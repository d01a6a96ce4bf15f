/* Operators of streams without keys. */
#include "plan.h"

static mr_stream next(const char *kind, mr_stream records, mr_function function) {
  mr_begin_after(kind, records);
  return mr_end_with(function);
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

mr_stream mr_process_with_states(mr_stream records, mr_process_function function) {
  return next("coProcess", records, (mr_function){.kind = MR_CALL_CONNECTED, .is = {.process = function}});
}

mr_stream mr_side_output(mr_stream records, const char *tag) {
  mr_put_member(mr_begin_after("side", records), "tag", tag);
  return mr_last_step();
}

mr_stream mr_union(mr_stream one, mr_stream other) {
  int first = mr_input(one), second = mr_input(other);
  mr_putf(mr_begin_step("union"), "\"of\":[%d,%d]", first, second);
  return mr_last_step();
}

static mr_stream partition(mr_stream records, const char *how) {
  mr_put_member(mr_begin_after("partition", records), "how", how);
  return mr_last_step();
}

mr_stream mr_rebalance(mr_stream records) { return partition(records, "rebalance"); }
mr_stream mr_rescale(mr_stream records) { return partition(records, "rescale"); }
mr_stream mr_broadcast(mr_stream records) { return partition(records, "broadcast"); }

mr_stream mr_partition_custom(mr_stream records, mr_partition_function function) {
  if (!function) mr_fail("mr_partition_custom needs a function");
  mr_buffer members = {0};
  int number = mr_register((mr_function){.kind = MR_CALL_PARTITION, .is = {.partition = function}});
  mr_putf(&members, "\"of\":%d,\"function\":%d", mr_input(records), number);
  return mr_route("partitionCustom", members);
}

static mr_stream end_timestamps(mr_time_function function) {
  return function ? mr_end_with((mr_function){.kind = MR_CALL_TIME, .is = {.time = function}}) : mr_last_step();
}

mr_stream mr_timestamps_and_watermarks(mr_stream records, mr_time_function function, mr_watermark_function watermark) {
  if (!watermark) mr_fail("mr_timestamps_and_watermarks needs a function for the watermarks");
  int number = mr_register((mr_function){.kind = MR_CALL_WATERMARK, .is = {.watermark = watermark}});
  mr_putf(mr_begin_after("timestamps", records), ",\"delayMs\":0,\"watermark\":%d", number);
  return end_timestamps(function);
}

mr_stream mr_timestamps(mr_stream records, mr_time_function function, int64_t out_of_order_ms) {
  mr_putf(mr_begin_after("timestamps", records), ",\"delayMs\":%lld", (long long)out_of_order_ms);
  return end_timestamps(function);
}

static mr_stream connected(mr_stream first, mr_stream second, mr_process_function on_first, mr_process_function on_second,
                           bool is_broadcast) {
  int with = mr_input(second);
  mr_putf(mr_begin_after("coProcess", first), ",\"with\":%d,\"isBroadcast\":%s", with, is_broadcast ? "true" : "false");
  mr_function function = {.kind = MR_CALL_CONNECTED, .is = {.process = on_first}, .on_second = on_second};
  function.has_broadcast = is_broadcast;
  return mr_end_with(function);
}

mr_stream mr_connect(mr_stream first, mr_stream second, mr_process_function on_first, mr_process_function on_second) {
  return connected(first, second, on_first, on_second, false);
}

mr_stream mr_connect_broadcast(mr_stream records, mr_stream broadcast, mr_process_function on_record,
                               mr_process_function on_broadcast) {
  return connected(records, broadcast, on_record, on_broadcast, true);
}

mr_stream mr_via(mr_stream records, const char *component, const char *operator_) {
  return mr_via_as(records, component, operator_, MR_JSON);
}

mr_stream mr_via_as(mr_stream records, const char *component, const char *operator_, mr_records crossing) {
  mr_buffer *out = mr_begin_after("via", records);
  mr_put_member(out, "component", component);
  mr_put_member(out, "function", operator_);
  mr_put_member(out, "records", mr_records_name(crossing));
  return mr_last_step();
}
