/* Runs an application in a test one step at a time. */
#ifndef __wasm__
#include <stdlib.h>

#include "internal.h"
#include "millrace_test.h"

static mr_records format;
/* The text of the last step's values. */
static char *result;

/* Sends a line, and frees it. */
static mr_step step(mr_buffer *line) {
  free(result);
  result = mr_ask_core(line->data, mr_call);
  free(line->data);
  if (!result) mr_stop_core();
  mr_value done = result ? mr_value_at(result) : mr_null(), sinks = mr_member(done, "sinks"), name, rows = mr_null();
  if (mr_next(&sinks, &name)) mr_next(&sinks, &rows);
  return (mr_step){!result, rows, mr_member(done, "state"), mr_member(done, "timers")};
}

mr_step mr_start_test(const mr_test *test) {
  if (test->built || test->lines) {
    mr_stop_test();
    mr_refuse_test("mr_start_test takes neither `built` nor `lines`: give records to mr_push, or use mr_run_test");
    return (mr_step){true, mr_null(), mr_null(), mr_null()};
  }
  mr_buffer line = {0};
  mr_puts(&line, "{\"stepwise\":true,\"built\":false,");
  mr_put_settings(&line, test);
  mr_puts(&line, "}");
  format = test->records;
  mr_start_core();
  return step(&line);
}

static mr_step push(const char *source, const char *lines, mr_value timestamp) {
  mr_buffer line = {0};
  mr_puts(&line, "{\"push\":{\"source\":");
  mr_put_string(&line, mr_str_of(source));
  mr_puts(&line, ",\"input\":");
  mr_put_input(&line, format, lines);
  mr_puts(&line, ",\"timestamp\":");
  mr_put_value(&line, timestamp);
  mr_puts(&line, "}}");
  return step(&line);
}

mr_step mr_push(const char *source, const char *lines) { return push(source, lines, mr_null()); }
mr_step mr_push_at(const char *source, const char *lines, int64_t timestamp) { return push(source, lines, mr_integer(timestamp)); }

static mr_step advance(const char *clock, int64_t at) {
  mr_buffer line = {0};
  mr_putf(&line, "{\"%s\":%lld}", clock, (long long)at);
  return step(&line);
}

mr_step mr_push_watermark(int64_t at) { return advance("watermark", at); }
mr_step mr_set_clock(int64_t at) { return advance("clock", at); }

mr_step mr_end_input(void) {
  mr_buffer line = {0};
  mr_puts(&line, "\"end\"");
  return step(&line);
}

void mr_stop_test(void) {
  mr_stop_core();
  free(result);
  result = NULL;
}
#endif
