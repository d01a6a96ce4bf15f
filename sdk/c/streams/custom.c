/* Describes the application's own sources and sinks. */
#include <stdlib.h>

#include "plan.h"

static mr_connector custom(mr_custom functions, mr_records records, mr_custom_options given) {
  if (records != MR_JSON && records != MR_TEXT && records != MR_BYTES) {
    mr_fail("the records of a custom source or sink are MR_JSON, MR_TEXT or MR_BYTES");
  }
  mr_value options = mr_object(0), settings = mr_is_given(given.settings) ? given.settings : mr_null();
  if (mr_is_given(given.secrets)) options = mr_with_member(options, "secrets", given.secrets);
  if (given.bounded) options = mr_with_member(options, "bounded", mr_bool(true));
  if (given.discovery_interval_ms) options = mr_with_member(options, "discovery-interval", mr_integer(given.discovery_interval_ms));
  /* The settings are needed after the builder's memory is gone. */
  functions.settings = mr_copy_of(settings);
  mr_function function = {.kind = MR_CALL_CUSTOM, .custom = mr_checked(malloc(sizeof functions))};
  *function.custom = functions;
  return (mr_connector){.name = "guest", .records = records, .options = options, .custom = mr_register(function) + 1};
}

mr_connector mr_custom_sink(mr_sink_writer writer, mr_records records, mr_custom_options options) {
  if (!writer.write) mr_fail("a custom sink needs the function `write`");
  if (options.bounded || options.discovery_interval_ms) mr_fail("only a source takes `bounded` and `discovery_interval_ms`");
  return custom((mr_custom){.writer = writer}, records, options);
}

mr_connector mr_custom_source(mr_source_reader reader, mr_records records, mr_custom_options options) {
  if (!reader.poll) mr_fail("a custom source needs the function `poll`");
  if (options.discovery_interval_ms < 0) mr_fail("`discovery_interval_ms` is negative: use 0 to list the splits once");
  return custom((mr_custom){.reader = reader}, records, options);
}
