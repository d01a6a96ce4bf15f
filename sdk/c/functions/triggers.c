/* Calls the application's own triggers, once for each event of a window. */
#include <stdlib.h>

#include "context.h"

void mr_call_trigger(const mr_function *function, mr_value given, mr_buffer *out) {
  static const char *const causes[] = {"element", "eventTime", "processingTime", "merge", "clear"};
  static const char *const results[] = {"continue", "fire", "purge", "fireAndPurge"};
  mr_value on = mr_member(given, "on"), bounds = mr_member(given, "window"), states = mr_member(given, "states");
  mr_window window = {mr_as_integer(mr_item(bounds, 0)), mr_as_integer(mr_item(bounds, 1))};
  mr_trigger_event event = {MR_ON_RECORD, mr_is_null(bounds) ? NULL : &window, mr_member(given, "record"), mr_null()};
  while (event.on < MR_ON_CLEAR && !mr_is_text(on, causes[event.on])) event.on++;
  if (event.on == MR_ON_MERGE) event.merged = states;
  keyed own = {.state = event.on == MR_ON_MERGE ? mr_null() : mr_item(states, 0)};
  mr_context context = {.function = function, .key = &own, .timestamp = mr_member(given, "time")};
  context.watermark = mr_watermark_of(mr_member(given, "watermark"));
  context.now = mr_as_integer(mr_member(given, "now"));
  mr_trigger_result result = function->is.trigger(&context, &event);
  if (event.on == MR_ON_MERGE || event.on == MR_ON_CLEAR) result = MR_CONTINUE;
  if ((unsigned)result > MR_FIRE_AND_PURGE) {
    mr_fail("a trigger returned %d, which is not an mr_trigger_result", (int)result);
    result = MR_CONTINUE;
  }
  if (mr_failure && event.on == MR_ON_RECORD) mr_blame("record", event.record);
  mr_putf(out, "{\"result\":\"%s\",\"state\":", results[result]);
  mr_put_value(out, own.state);
  mr_puts(out, ",\"timers\":[");
  mr_put(out, context.timers.data ? context.timers.data : "", context.timers.length);
  mr_puts(out, "]}");
  free(context.timers.data);
}
