/* Calls the application's own sources and sinks (sdk/wit/connector/connector.wit). An instance runs only one of them. */
#include <string.h>

#include "context.h"

/* What `open` has got, and what it has returned. */
static mr_connector_context opened_with;
static void *opened;

static void open_custom(const mr_custom *custom, mr_value told) {
  /* A test kills a connector by opening the next one. */
  mr_release_lasting();
  opened_with = (mr_connector_context){
      .subtask = (int)mr_as_integer(mr_member(told, "subtask")),
      .parallelism = (int)mr_as_integer(mr_member(told, "parallelism")),
      .attempt = mr_as_integer(mr_member(told, "attempt")),
      .checkpointed = mr_as_bool(mr_member(told, "checkpointed")),
      .settings = mr_value_at(custom->settings),
  };
  void *(*make)(const mr_connector_context *) = custom->writer.write ? custom->writer.open : custom->reader.open;
  opened = make ? make(&opened_with) : NULL;
}

static const char *argument(mr_value call, size_t at) { return mr_c_string(mr_as_str(mr_item(call, at))); }

/* Returns a string that the connector will get back, and fails if it could not come back as a NUL-terminated text. */
static mr_value checked_text(mr_value value, const char *wanted) {
  if (mr_failure) return mr_null();
  mr_str text = mr_as_str(value);
  if (*value.json != '"') mr_refuse(wanted, value);
  else if (memchr(text.data, 0, text.length)) mr_refuse("a string without NUL", value);
  return value;
}

static mr_value checked_list(mr_value list, const char *wanted) {
  if (mr_failure || !mr_is_given(list)) return mr_list(0);
  if (*list.json != '[') mr_refuse(wanted, list);
  return list;
}

static mr_value checked_texts(mr_value list, const char *wanted) {
  list = checked_list(list, wanted);
  for (mr_value rest = list, item; !mr_failure && mr_next(&rest, &item);) checked_text(item, wanted);
  return list;
}

static mr_value call_writer(const mr_sink_writer *writer, const char *verb, mr_value call) {
  if (!strcmp(verb, "write")) {
    writer->write(opened, argument(call, 1), mr_item(call, 2));
  } else if (!strcmp(verb, "prepare")) {
    mr_value prepared = writer->prepare ? writer->prepare(opened, argument(call, 1)) : mr_null();
    return mr_is_given(prepared) ? checked_text(prepared, "a string or null from `prepare`") : mr_text("");
  } else if (!strcmp(verb, "commit")) {
    if (writer->commit) writer->commit(opened, argument(call, 1), argument(call, 2));
  } else if (!strcmp(verb, "recover")) {
    return checked_texts(writer->recover ? writer->recover(opened) : mr_null(), "a list of strings from `recover`");
  } else if (!strcmp(verb, "abort")) {
    if (writer->abort) writer->abort(opened, argument(call, 1));
  } else if (!strcmp(verb, "tick")) {
    if (writer->tick) writer->tick(opened);
  } else {
    mr_fail("a sink has no call '%s': pass it to mr_write, not to mr_read", verb);
  }
  return mr_null();
}

static mr_value poll_reply(mr_polled polled, const char *offset) {
  static const char *const statuses[] = {"more", "idle", "finished"};
  mr_value records = checked_list(polled.records, "a list as the `records` of a poll"), rest = records, first;
  bool has_records = mr_next(&rest, &first);
  if (!mr_is_given(polled.offset)) {
    if (has_records) mr_fail("`poll` returned records without an `offset`: set it to where the next poll resumes");
    polled.offset = mr_text(offset);
  }
  checked_text(polled.offset, "a string, such as one of mr_format, as the `offset` of a poll");
  if ((unsigned)polled.status > MR_FINISHED) mr_fail("the `status` of a poll is MR_MORE, MR_IDLE or MR_FINISHED");
  if (mr_failure) return mr_null();
  if (polled.status == MR_MORE && !has_records && mr_is_text(polled.offset, offset)) polled.status = MR_IDLE;
  size_t members = polled.status == MR_IDLE && polled.wait_ms ? 4 : 3;
  return mr_object(members, "records", records, "offset", polled.offset, "status", mr_text(statuses[polled.status]), "waitMs",
                   mr_integer(polled.wait_ms));
}

static mr_value call_reader(const mr_source_reader *reader, const char *verb, mr_value call) {
  if (!strcmp(verb, "poll")) {
    const char *offset = argument(call, 2);
    return poll_reply(reader->poll(opened, argument(call, 1), offset), offset);
  } else if (!strcmp(verb, "splits")) {
    return reader->splits ? checked_texts(reader->splits(opened), "a list of strings from `splits`") : mr_list(1, mr_text(""));
  } else if (!strcmp(verb, "checkpointed")) {
    if (reader->checkpointed) reader->checkpointed(opened, argument(call, 1), argument(call, 2));
  } else if (!strcmp(verb, "backlog")) {
    int64_t count = reader->backlog ? reader->backlog(opened, argument(call, 1), argument(call, 2)) : -1;
    if (count >= 0) return mr_integer(count);
  } else if (!strcmp(verb, "tick")) {
    if (reader->tick) reader->tick(opened);
  } else {
    mr_fail("a source has no call '%s': pass it to mr_read, not to mr_write", verb);
  }
  return mr_null();
}

void mr_call_custom(const mr_custom *custom, mr_value call, mr_buffer *out) {
  const char *verb = argument(call, 0);
  mr_value result = mr_null();
  if (!strcmp(verb, "open")) open_custom(custom, mr_item(call, 1));
  else result = custom->writer.write ? call_writer(&custom->writer, verb, call) : call_reader(&custom->reader, verb, call);
  if (!mr_failure) {
    mr_put_value(out, result);
    return;
  }
  /* C has no stack trace, so the failure names the function instead. */
  mr_blame("connector's function", mr_item(call, 0));
  mr_value subject = mr_item(call, 1);
  if (*subject.json == '"') mr_blame(custom->writer.write ? "transaction" : "split", subject);
}
