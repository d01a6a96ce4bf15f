/* Calls functions that have keys or two inputs. sdk/core/src/functions/keyed.rs describes their events. */
#include <stdlib.h>

#include "context.h"

/* The position of the timestamp in an event. */
enum { EVENT_TIMESTAMP = 2 };

int64_t mr_watermark_of(mr_value text) {
  if (mr_is_null(text)) return INT64_MIN;
  return *text.json == '"' ? INT64_MAX : mr_as_integer(text);
}

static void own_state(keyed *key) {
  /* The new state may be part of the old one, which is therefore freed last. */
  char *json = mr_copy_of(key->state);
  free(key->owned);
  key->state.json = key->owned = json;
}

static void handle(mr_context *context, keyed *keys, mr_value event) {
  const mr_function *function = context->function;
  mr_value place, record, cause = mr_null();
  mr_next(&event, &place);
  mr_next(&event, &record);
  mr_next(&event, &context->timestamp);
  mr_next(&event, &cause);
  context->has_emitted = false;
  context->place = (int)mr_as_integer(place);
  context->key = mr_is_null(place) ? NULL : &keys[context->place];
  context->is_broadcast = mr_is_text(cause, "broadcast");
  const char *state_before = context->key ? context->key->state.json : NULL;
  bool is_end = false;
  context->is_timer = false;
  if (mr_is_null(cause)) {
    function->is.process(context, record);
  } else if (context->is_broadcast || mr_is_text(cause, "second")) {
    function->on_second(context, record);
  } else if (mr_is_text(cause, "end")) {
    is_end = true;
    function->on_end(context);
  } else if (function->on_timer) {
    context->is_timer = true;
    context->clock = mr_is_text(cause, "event") ? MR_EVENT_TIME : MR_PROCESSING_TIME;
    function->on_timer(context, context->clock);
  }
  if (mr_failure && context->is_timer) mr_blame("timer's key", context->key->key);
  else if (mr_failure && !is_end) mr_blame("record", record);
  else if (mr_failure && context->key) mr_blame("key at the end of the input", context->key->key);
  if (context->key && context->key->state.json != state_before) own_state(context->key);
  mr_free_answers(context);
}

/* Writes the states and timers that have changed. */
static void put_changes(const mr_context *context, const keyed *keys, int count) {
  mr_buffer *out = context->out;
  const char *between = "";
  mr_puts(out, ",\"states\":[");
  for (int at = 0; at < count; at++) {
    if (!keys[at].is_written) continue;
    mr_putf(out, "%s[%d,", between, at);
    mr_put_value(out, keys[at].state);
    mr_puts(out, ",true]");
    between = ",";
  }
  mr_puts(out, "],\"timers\":[");
  mr_put(out, context->timers.data ? context->timers.data : "", context->timers.length);
  mr_puts(out, "]");
}

void mr_call_events(const mr_function *function, mr_value given, mr_buffer *out) {
  mr_value rows = mr_member(given, "keys"), events = mr_member(given, "events"), item;
  mr_context context = {.function = function, .out = out, .now = mr_as_integer(mr_member(given, "now"))};
  context.watermark = mr_watermark_of(mr_member(given, "watermark"));
  if (function->state_count) context.handles = mr_member(given, "states");
  int count = (int)mr_length(rows);
  keyed *keys = mr_allocate((size_t)count * sizeof *keys);
  for (keyed *key = keys; mr_next(&rows, &item); key++) {
    *key = (keyed){.is_written = false};
    mr_next(&item, &key->key);
    mr_next(&item, &key->state);
    mr_next(&item, &key->handle);
  }
  mr_mark mark = mr_memory_mark();
  mr_puts(out, "{\"outputs\":[");
  int handled = 0;
  bool ends_early = false;
  for (; !mr_failure && mr_next(&events, &item); handled++) {
    ends_early = context.has_stop && mr_as_integer(mr_item(item, EVENT_TIMESTAMP)) >= context.stop_at;
    if (ends_early) break;

    mr_puts(out, handled ? ",[" : "[");
    handle(&context, keys, item);
    mr_release_since(&mark, NULL);
    mr_puts(out, "]");
  }
  mr_puts(out, "]");
  if (ends_early) mr_putf(out, ",\"handled\":%d", handled);
  if (function->kind == MR_CALL_KEYED) put_changes(&context, keys, count);
  mr_put_accumulated(&context);
  mr_puts(out, "}");
  free(context.timers.data);
  for (int at = 0; at < count; at++) free(keys[at].owned);
}
