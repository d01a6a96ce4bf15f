/* Sources, sinks and look-ups, and the connectors for files. */
#include "plan.h"

mr_value mr_options(mr_value options) { return mr_is_given(options) ? options : mr_object(0); }

static void put_options(mr_buffer *out, mr_value options) {
  mr_puts(out, ",\"options\":");
  mr_put_value(out, mr_options(options));
}

static mr_stream end_connector(mr_buffer *out, mr_connector connector) {
  const char *records = mr_records_name(connector.records);
  mr_puts(out, "\"connector\":");
  mr_put_value(out, connector.name ? mr_text(connector.name) : mr_null());
  if (connector.is_whole) {
    mr_putf(out, ",\"records\":{\"kafka\":{\"key\":\"%s\",\"value\":\"%s\"}}", mr_records_name(connector.key), records);
  } else {
    mr_put_member(out, "records", records);
  }
  if (connector.custom) mr_putf(out, ",\"function\":%d", connector.custom - 1);
  put_options(out, connector.options);
  return mr_last_step();
}

mr_stream mr_read(mr_connector source) { return end_connector(mr_begin_step("source"), source); }

mr_stream mr_write(mr_stream records, mr_connector sink) {
  mr_buffer *out = mr_begin_after("sink", records);
  mr_puts(out, ",");
  return end_connector(out, sink);
}

mr_stream mr_lookup(mr_stream records, const char *url, mr_records format, mr_value options) {
  mr_buffer *out = mr_begin_after("lookup", records);
  mr_put_member(out, "records", mr_records_name(format));
  put_options(out, mr_with_member(mr_options(options), "url", mr_text(url)));
  return mr_last_step();
}

mr_stream mr_lookup_postgres(mr_stream records, const char *url, const char *table, mr_value key, mr_value options) {
  mr_buffer *out = mr_begin_after("lookup", records);
  mr_put_member(out, "connector", "postgres-lookup");
  mr_put_member(out, "records", "json");
  options = mr_with_member(mr_with_member(mr_options(options), "url", mr_text(url)), "table", mr_text(table));
  put_options(out, mr_with_member(options, "key", key));
  return mr_last_step();
}

static mr_connector files(mr_records records, mr_value options) {
  return (mr_connector){.name = "file", .records = records, .options = options};
}

mr_connector mr_read_lines(mr_value paths) {
  return files(MR_TEXT, mr_object(2, "paths", paths, "format", mr_text("lines")));
}

mr_connector mr_read_json(mr_value paths) {
  return files(MR_JSON, mr_object(2, "paths", paths, "format", mr_text("json-lines")));
}

mr_connector mr_read_csv(mr_value paths, mr_value columns) {
  return files(MR_CSV, mr_object(3, "paths", paths, "format", mr_text("csv"), "columns", columns));
}

mr_connector mr_write_lines(const char *folder) { return files(MR_TEXT, mr_object(1, "path", mr_text(folder))); }

mr_connector mr_write_json(const char *folder) {
  return files(MR_JSON, mr_object(2, "path", mr_text(folder), "suffix", mr_text(".jsonl")));
}

mr_connector mr_write_csv(const char *folder) {
  return files(MR_CSV, mr_object(2, "path", mr_text(folder), "suffix", mr_text(".csv")));
}
