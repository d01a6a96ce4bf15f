/* What a function does with its context: emits records, counts, and sets its key's state and timers. */
#include <math.h>
#include <stdlib.h>
#include <string.h>

#include "context.h"

/* A trigger's context has the state and the timers of a window, and nothing else. */
static bool is_of_trigger(const mr_context *context, const char *user) {
  if (context->function->kind != MR_CALL_TRIGGER) return false;
  mr_fail("a trigger cannot %s: leave that to the window's function", user);
  return true;
}

static void emit(mr_context *context, mr_value record, const int64_t *timestamp, const char *tag) {
  if (is_of_trigger(context, "emit")) return;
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
  if (is_of_trigger(context, "accumulate")) return;
  int at = 0;
  while (at < context->accumulator_count && strcmp(context->accumulators[at].name, name)) at++;
  accumulated *known = &context->accumulators[at];
  if (at == ACCUMULATORS_MAX) {
    mr_fail("accumulator '%s' exceeds the limit: an operator may have %d", name, ACCUMULATORS_MAX);
    return;
  }
  if (at == context->accumulator_count) {
    mr_check_utf8(mr_str_of(name));
    *known = (accumulated){mr_copy_of((mr_value){name, strlen(name)}), kind, number, 1};
    context->accumulator_count++;
  } else if (known->kind != kind) {
    mr_fail("accumulator '%s' is used as two kinds; give each its own name", name);
  } else {
    bool is_less = number < known->number;
    if (kind == MR_MINIMUM || kind == MR_MAXIMUM) known->number = is_less == (kind == MR_MINIMUM) ? number : known->number;
    else known->number += number;
    known->count++;
  }
  if (!isfinite(number) || !isfinite(known->number)) mr_fail("accumulator '%s' needs finite numbers, but got %g", name, number);
}

static bool has_key(const mr_context *context, const char *user) {
  if (!context->key) mr_fail("%s needs a key: call it for a record or timer of a keyed operator, such as mr_process_keyed", user);
  return context->key != NULL;
}

mr_value mr_key(const mr_context *context) {
  return !is_of_trigger(context, "read the key") && has_key(context, "mr_key") ? context->key->key : mr_null();
}

mr_value mr_state(const mr_context *context) { return has_key(context, "mr_state") ? context->key->state : mr_null(); }

void mr_set_state(mr_context *context, mr_value state) {
  if (!has_key(context, "mr_set_state")) return;
  context->key->state = state;
  context->key->is_written = true;
}

static void timer(mr_context *context, int64_t at, mr_clock clock, bool is_set) {
  if (!has_key(context, "a timer")) return;
  const char *name = clock == MR_EVENT_TIME ? "event" : "processing";
  if (context->timers.length) mr_puts(&context->timers, ",");
  mr_puts(&context->timers, "[");
  if (context->function->kind != MR_CALL_TRIGGER) mr_putf(&context->timers, "%d,", context->place);
  mr_putf(&context->timers, "\"%s\",%lld,%s]", name, (long long)at, is_set ? "true" : "false");

  bool is_firing_clock = context->is_timer && (clock == MR_EVENT_TIME) == (context->clock == MR_EVENT_TIME);
  bool matters = is_firing_clock && (is_set || at > mr_as_integer(context->timestamp));
  if (matters && (!context->has_stop || at < context->stop_at)) {
    context->has_stop = true;
    context->stop_at = at;
  }
}

void mr_set_timer(mr_context *context, int64_t at, mr_clock clock) { timer(context, at, clock, true); }
void mr_delete_timer(mr_context *context, int64_t at, mr_clock clock) { timer(context, at, clock, false); }
int64_t mr_watermark(const mr_context *context) { return context->watermark; }
int64_t mr_now(const mr_context *context) { return context->now; }

void mr_put_accumulated(mr_context *context) {
  static const char *const kinds[] = {"count", "sum", "minimum", "maximum", "average"};
  mr_puts(context->out, ",\"accumulated\":[");
  for (int at = 0; at < context->accumulator_count; at++) {
    const accumulated *added = &context->accumulators[at];
    mr_puts(context->out, at ? ",[" : "[");
    mr_put_string(context->out, mr_str_of(added->name));
    mr_putf(context->out, ",\"%s\",%.17g,%ld]", kinds[added->kind], added->number, added->count);
    free(added->name);
  }
  mr_puts(context->out, "]");
}
