/* The application of sdk/vectors/operators.json. */
#include <ctype.h>

#include "cases.h"

enum { SECOND_MS = 1000, END_MS = 10 * SECOND_MS };

/* The two arguments of printf's %.*s. */
#define TEXT(value) (int)mr_as_str(value).length, mr_as_str(value).data

static mr_value user_of(mr_value order) { return mr_member(order, "user"); }
static mr_value item_of(mr_value order) { return mr_member(order, "item"); }
static mr_value id_of(mr_value user) { return mr_member(user, "id"); }
static int64_t count_of(mr_value order) { return mr_as_integer(mr_member(order, "count")); }
static int64_t time_of(mr_value order) { return mr_as_integer(mr_member(order, "at")); }

static mr_value with_comma(mr_value text, mr_value more) {
  return mr_is_null(text) ? more : mr_format("%.*s,%.*s", TEXT(text), TEXT(more));
}

static void remember(mr_context *context, mr_value order) {
  mr_add_element(context, "seen", order);
  mr_set_timer(context, END_MS, MR_EVENT_TIME);
}

static void stock(mr_context *context, mr_value order) {
  int64_t count = mr_as_integer(mr_entry(context, "items", item_of(order))) + count_of(order);
  if (count) mr_set_entry(context, "items", item_of(order), mr_integer(count));
  else mr_remove_entry(context, "items", item_of(order));
  remember(context, order);
}

static void show_stock(mr_context *context, mr_clock clock) {
  (void)clock;
  mr_value counts = mr_null(), items = mr_null();
  for (mr_value entries = mr_entries(context, "items"), entry; mr_next(&entries, &entry);) {
    counts = with_comma(counts, mr_format("%.*s=%.*s", TEXT(mr_item(entry, 0)), TEXT(mr_item(entry, 1))));
  }
  for (mr_value seen = mr_elements(context, "seen"), order; mr_next(&seen, &order);) items = with_comma(items, item_of(order));
  mr_emit(context, mr_format("%.*s %.*s %.*s", TEXT(mr_key(context)), TEXT(counts), TEXT(items)));
}

static void keep_name(mr_context *context, mr_value user) {
  mr_set_state(context, mr_member(user, "name"));
  mr_set_timer(context, END_MS, MR_EVENT_TIME);
}

static void show_name(mr_context *context, mr_clock clock) {
  (void)clock;
  mr_value name = mr_is_null(mr_state(context)) ? mr_text("?") : mr_state(context);
  mr_emit(context, mr_format("%.*s %zu", TEXT(name), mr_length(mr_elements(context, "seen"))));
}

static void keep_price(mr_context *context, mr_value row) {
  mr_set_entry(context, "prices", item_of(row), mr_member(row, "price"));
}

static void show_total(mr_context *context, mr_clock clock) {
  (void)clock;
  long long total = 0;
  for (mr_value seen = mr_elements(context, "seen"), order; mr_next(&seen, &order);) {
    total += count_of(order) * mr_as_integer(mr_entry(context, "prices", item_of(order)));
  }
  mr_emit(context, mr_format("%.*s %lld", TEXT(mr_key(context)), total));
}

static void show_order(mr_context *context, mr_value order) { mr_emit(context, mr_format("order %.*s", TEXT(item_of(order)))); }
static void show_item(mr_context *context, mr_value order) { mr_emit(context, item_of(order)); }

static void show_user(mr_context *context, mr_value user) {
  mr_emit(context, mr_format("user %.*s", TEXT(mr_member(user, "name"))));
}

static mr_value total(mr_value sum, mr_value order) { return mr_integer(mr_as_integer(sum) + count_of(order)); }
static mr_value add(mr_value one, mr_value other) { return mr_integer(mr_as_integer(one) + mr_as_integer(other)); }
static mr_value show_sum(mr_value row) { return mr_format("%.*s %.*s", TEXT(mr_item(row, 0)), TEXT(mr_item(row, 1))); }

static mr_value show_window(mr_value row) {
  mr_value start = mr_item(mr_item(row, 2), 0), end = mr_item(mr_item(row, 2), 1);
  return mr_format("%.*s %.*s %.*s %.*s", TEXT(mr_item(row, 0)), TEXT(start), TEXT(end), TEXT(mr_item(row, 1)));
}

static mr_value reversed(mr_value blob) {
  mr_str bytes = mr_as_bytes(blob);
  char *copy = mr_allocate(bytes.length);
  for (size_t at = 0; at < bytes.length; at++) copy[at] = bytes.data[bytes.length - 1 - at];
  return mr_bytes((mr_str){copy, bytes.length});
}

static mr_value upper(mr_value word) {
  mr_str text = mr_as_str(word);
  char *copy = mr_allocate(text.length);
  for (size_t at = 0; at < text.length; at++) copy[at] = (char)toupper((unsigned char)text.data[at]);
  return mr_string((mr_str){copy, text.length});
}

/* The members are in alphabetical order, so that the test can compare the rows as text. */
static mr_value hop(mr_value record) {
  mr_value key = mr_member(record, "key"), value = mr_member(record, "value");
  mr_value headers = mr_with_item(mr_member(record, "headers"), mr_list(2, mr_text("hop"), mr_bytes((mr_str){"2", 1})));
  if (!mr_is_null(value)) value = mr_with_member(value, "n", mr_integer(mr_as_integer(mr_member(value, "n")) + 1));
  return mr_object(3, "headers", headers, "key", mr_is_null(key) ? key : upper(key), "value", value);
}

static mr_value show_answer(mr_value answer) {
  mr_value input = mr_member(answer, "input"), status = mr_member(answer, "status"), body = mr_member(answer, "body");
  return mr_format("%.*s %.*s %.*s", TEXT(input), TEXT(status), TEXT(body));
}

static mr_stream source(const char *name) { return mr_name(mr_read(mr_read_json(mr_list(1, mr_text(name)))), name); }
static void sink(mr_stream rows, const char *name) { mr_name(mr_write(rows, mr_write_lines("out")), name); }

static void describe_windows(mr_keyed_stream orders) {
  sink(mr_map(mr_fold_window(orders, mr_count_windows(2), total), show_sum), "pairs");
  mr_windows early = mr_tumbling(10 * SECOND_MS);
  early.trigger = (mr_trigger){.fires = MR_EVERY_RECORDS, .every = 2};
  sink(mr_map(mr_fold_window(orders, early, total), show_sum), "early");
  sink(mr_map(mr_aggregate_window(orders, mr_session(SECOND_MS), total, add), show_window), "sessions");
  sink(mr_map(mr_aggregate_window(orders, mr_sliding(4 * SECOND_MS, 2 * SECOND_MS), total, add), show_window), "sliding");
}

static void describe_kafka(void) {
  mr_kafka blobs = {.brokers = "broker.invalid:9092", .topic = "blobs", .value = MR_BYTES};
  mr_name(mr_write(mr_map(mr_name(mr_read(mr_read_kafka(blobs)), "blobs"), reversed), mr_write_kafka(blobs)), "bytes");
  mr_kafka topic = {.brokers = blobs.brokers, .topic = "topic", .value = MR_JSON, .is_whole = true};
  mr_name(mr_write(mr_map(mr_name(mr_read(mr_read_kafka(topic)), "topic"), hop), mr_write_kafka(topic)), "records");
}

void describe_operators(const mr_args *args) {
  mr_stream orders = source("orders"), users = source("users"), prices = source("prices");
  mr_keyed_stream keyed = mr_key_by(mr_timestamps(orders, time_of, 10 * SECOND_MS), user_of);
  sink(mr_list_state(mr_map_state(mr_process_keyed(keyed, stock, show_stock, 0), "items", 0), "seen", 0), "stock");
  sink(mr_list_state(mr_connect_keyed(keyed, mr_key_by(users, id_of), remember, keep_name, show_name, 0), "seen", 0), "named");
  mr_stream priced = mr_connect_keyed_broadcast(keyed, prices, remember, keep_price, show_total, 0);
  sink(mr_broadcast_state(mr_list_state(priced, "seen", 0), "prices"), "priced");
  sink(mr_connect(orders, users, show_order, show_user), "both");
  sink(mr_broadcast_state(mr_connect_broadcast(orders, prices, show_item, keep_price), "prices"), "shared");
  describe_windows(keyed);
  describe_kafka();
  mr_stream items = mr_map(mr_rebalance(orders), item_of);
  sink(items, "spread");
  if (mr_has_argument(args, "lookups")) {
    sink(mr_map(mr_name(mr_lookup(items, "http://shop.invalid/{}", MR_TEXT, mr_null()), "looked"), show_answer), "looked");
  }
}
