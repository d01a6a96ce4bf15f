/* The application of guest-examples/poison. */
#include <millrace.h>
#include <stdlib.h>
#include <string.h>

static const char *field(mr_value line, int at) {
  mr_str text = mr_as_str(line);
  char *rest = memcpy(mr_allocate(text.length + 1), text.data, text.length);
  rest[text.length] = 0;
  for (; at > 0 && strchr(rest, ','); at--) rest = strchr(rest, ',') + 1;
  rest[strcspn(rest, ",")] = 0;
  return rest;
}

static mr_value check(const char *place, mr_value line) {
  const char *fault = field(line, 4), *how = strstr(fault, "!");
  if (!how || strncmp(fault, place, strlen(place))) return line;
  if (!strcmp(how, "!trap")) abort();
  while (!strcmp(how, "!memory")) mr_allocate(8 << 20);
  for (volatile bool loops = !strcmp(how, "!loop"); loops;) continue;
  mr_fail("a bad record");
  return line;
}

static mr_value parse(mr_value line) { return check("parse", line); }
static mr_value format(mr_value line) { return check("format", line); }
static int64_t timestamp(mr_value line) { return atoll(field(line, 0)); }
static mr_value user(mr_value line) { return mr_text(field(line, 1)); }
static mr_value plus(mr_value sum, mr_value line) { return mr_integer(mr_as_integer(sum) + atoll(field(line, 2))); }
static mr_value add(mr_value sum, mr_value line) { return plus(sum, check("window", line)); }

static void total(mr_context *context, mr_value line) {
  mr_set_state(context, plus(mr_state(context), line));
  mr_set_timer(context, atoll(field(line, 3)), MR_EVENT_TIME);
  mr_emit(context, line);
  check("total", line);
}

static void timer(mr_context *context, mr_clock clock) {
  int64_t at;
  (void)clock;
  mr_timestamp(context, &at);
  mr_emit(context, mr_format("timer,%s,%lld", field(mr_key(context), 0), (long long)at));
}

static mr_value row(mr_value sum) {
  long long start = mr_as_integer(mr_item(mr_item(sum, 2), 0)), amount = mr_as_integer(mr_item(sum, 1));
  return mr_format("window,%s,%lld,%lld", field(mr_item(sum, 0), 0), start, amount);
}

static mr_connector stream(const char *name) {
  return (mr_connector){.name = "stream", .records = MR_TEXT, .options = mr_object(1, "name", mr_text(name))};
}

void mr_application(const mr_args *args) {
  (void)args;
  mr_stream lines = mr_uid(mr_map(mr_read(stream("in")), parse), "parse");
  mr_keyed_stream keyed = mr_key_by(mr_timestamps(lines, timestamp, 0), user);
  mr_write(mr_uid(mr_map(mr_uid(mr_process_keyed(keyed, total, timer, 0), "total"), format), "format"), stream("out"));
  mr_write(mr_map(mr_uid(mr_fold_window(keyed, mr_tumbling(1000), add), "window"), row), stream("out"));
}
