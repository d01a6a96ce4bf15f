/* Checks that custom sources and sinks survive failures. The core drives the check, and calls the connector. */
#ifndef __wasm__
#include <stdlib.h>

#include "internal.h"
#include "millrace_test.h"

/* The connector that is being checked, and the test's functions. */
static mr_custom checked;
static void (*reset)(mr_value settings);
static mr_value (*output)(mr_value settings);

static bool call_checked(int function, mr_value call, mr_buffer *out) {
  (void)function;
  mr_value verb = mr_item(call, 0), settings = mr_value_at(checked.settings);
  if (mr_is_text(verb, "reset")) {
    if (reset) reset(settings);
    mr_puts(out, "null");
  } else if (mr_is_text(verb, "output")) {
    mr_value records = output(settings);
    mr_put_value(out, mr_is_given(records) ? records : mr_list(0));
  } else {
    mr_call_custom(&checked, call, out);
  }
  return !mr_failure;
}

/* `begin` is the first line up to the records. */
static bool run_check(const char *begin, const char *records, bool at_least_once, const char *settings, const char *secrets) {
  mr_buffer first = {0};
  mr_puts(&first, begin);
  mr_puts(&first, records);
  mr_putf(&first, ",\"atLeastOnce\":%s}},\"sinks\":[],\"secrets\":", at_least_once ? "true" : "false");
  mr_puts(&first, secrets ? secrets : "{}");
  mr_puts(&first, "}");
  /* The text may be from mr_allocate, whose memory the run frees. */
  checked.settings = mr_copy_of(settings ? mr_value_at(settings) : mr_null());
  char *result = mr_serve_core(first.data, call_checked);
  bool has_passed = result != NULL;
  mr_release_lasting();
  free(checked.settings);
  free(first.data);
  free(result);
  return has_passed;
}

bool mr_check_sink(mr_sink_writer writer, const mr_sink_check *check) {
  if (!writer.write || !check->records || !check->output || !check->reset) {
    return mr_refuse_test("mr_check_sink needs the sink's `write`, and the check's `records`, `output` and `reset`");
  }
  checked = (mr_custom){.writer = writer};
  reset = check->reset;
  output = check->output;
  return run_check("{\"check\":{\"sink\":{\"records\":", check->records, check->at_least_once, check->settings, check->secrets);
}

bool mr_check_source(mr_source_reader reader, const mr_source_check *check) {
  if (!reader.poll || !check->expected) return mr_refuse_test("mr_check_source needs the source's `poll`, and the check's `expected`");
  checked = (mr_custom){.reader = reader};
  reset = check->reset;
  return run_check("{\"check\":{\"source\":{\"expected\":", check->expected, check->at_least_once, check->settings, check->secrets);
}
#endif
