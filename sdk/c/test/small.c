/* Small applications: what the vectors leave out, and mistakes. */
#include <string.h>

#include "../internal.h"
#include "cases.h"

static mr_value same(mr_value record) { return record; }
static mr_value whole(mr_value record) { return mr_integer(mr_as_integer(record)); }
static mr_value add(mr_value one, mr_value other) { return mr_integer(mr_as_integer(one) + mr_as_integer(other)); }
static void pass(mr_context *context, mr_value record) { mr_emit(context, record); }
static void put(mr_context *context, mr_value record) { mr_set_entry(context, "seen", record, record); }
static void keep(mr_context *context, mr_value record) { mr_set_state(context, record); }
static void set_timer(mr_context *context, mr_value record) { mr_set_timer(context, (int64_t)record.length, MR_EVENT_TIME); }

static mr_value one_key(mr_value record) {
  (void)record;
  return mr_integer(7);
}

static void give_up(mr_context *context, mr_clock clock) {
  (void)context;
  (void)clock;
  mr_fail("not UTF-8: \xff");
}

enum { LAST_CHIME_MS = 120 };

static void set_chimes(mr_context *context, mr_value record) {
  (void)record;
  for (int at = 10; at <= LAST_CHIME_MS; at += 10) mr_set_timer(context, at, MR_EVENT_TIME);
}

/* Collects the times of its timers. One deletes the next, and another sets one before the next. */
static void chime(mr_context *context, mr_clock clock) {
  int64_t at = 0;
  mr_timestamp(context, &at);
  mr_set_state(context, mr_with_item(mr_state(context), mr_integer(at)));
  if (at == 40) mr_delete_timer(context, 50, clock);
  if (at == 90) mr_set_timer(context, 95, clock);
  if (at == LAST_CHIME_MS) mr_emit(context, mr_state(context));
}

/* Emits what the map was like before the record, and the key's state, which is taken from the map. */
static void toggle(mr_context *context, mr_value record) {
  bool has_entry = mr_has_entry(context, "seen", record);
  mr_emit(context, mr_list(4, record, mr_bool(has_entry), mr_bool(mr_is_empty(context, "seen")), mr_state(context)));
  if (has_entry) mr_clear(context, "seen");
  else mr_set_entry(context, "seen", record, mr_null());
  mr_set_state(context, mr_entries(context, "seen"));
}

static mr_value length(mr_value record) { return mr_integer((int64_t)mr_length(record)); }
static mr_value member(mr_value record) { return mr_member(record, "a"); }
static mr_value first_byte(mr_value record) { return mr_string((mr_str){mr_as_str(record).data, 1}); }

/* Uses much memory, and fails if that of earlier records is still held. */
static mr_value appended(mr_value list, mr_value record) {
  enum { SCRATCH_BYTES = 100000 };
  char *scratch = memset(mr_allocate(SCRATCH_BYTES), 'x', SCRATCH_BYTES);
  if ((uintptr_t)scratch % _Alignof(max_align_t)) mr_fail("the memory is not aligned");
  if (mr_memory_mark().allocated_bytes > 2 * SCRATCH_BYTES) mr_fail("earlier records still hold memory");
  return mr_with_item(list, record);
}

static mr_value wrapped(mr_value record) { return appended(mr_null(), record); }

static void collect(mr_context *context, mr_value record) {
  mr_value before = mr_state(context);
  mr_set_state(context, appended(before, record));
  mr_accumulate(context, MR_COUNT, "records", 1);
  mr_emit(context, before);
}

static void pass_twice(mr_context *context, mr_value record) {
  mr_emit(context, record);
  mr_emit(context, record);
}

static mr_stream transformed(const char *name, mr_stream in) {
  mr_keyed_stream keyed = mr_key_by(in, one_key);
  if (!strcmp(name, "toggle")) return mr_map_state(mr_process_keyed(keyed, toggle, NULL, 0), "seen", 0);
  if (!strcmp(name, "reused")) {
    mr_keyed_stream twice = mr_key_by(mr_process(in, pass_twice), one_key);
    return mr_join(keyed, twice, mr_end_of_input(), mr_with_item);
  }
  if (!strcmp(name, "rescale")) return mr_map(mr_rescale(in), same);
  if (!strcmp(name, "broadcast")) return mr_map(mr_broadcast(in), same);
  if (!strcmp(name, "lookup")) return mr_name(mr_lookup(in, "http://shop.invalid/{id}", MR_JSON, mr_null()), "shop");
  if (!strcmp(name, "table")) {
    return mr_name(mr_lookup_postgres(in, "postgres://app@db.invalid/shop", "products", mr_text("id"), mr_null()), "shop");
  }
  if (!strcmp(name, "map")) return mr_map(in, whole);
  if (!strcmp(name, "length")) return mr_map(in, length);
  if (!strcmp(name, "member")) return mr_map(in, member);
  if (!strcmp(name, "first-byte")) return mr_map(in, first_byte);
  if (!strcmp(name, "large-map")) return mr_map(in, wrapped);
  if (!strcmp(name, "large-fold")) return mr_fold(keyed, appended);
  if (!strcmp(name, "large-window")) return mr_fold_window(keyed, mr_end_of_input(), appended);
  if (!strcmp(name, "large-keyed")) return mr_process_keyed(mr_key_by(in, NULL), collect, NULL, 0);
  if (!strcmp(name, "fold")) return mr_fold(keyed, add);
  if (!strcmp(name, "window")) return mr_fold_window(keyed, mr_end_of_input(), add);
  if (!strcmp(name, "timer")) return mr_process_keyed(keyed, set_timer, give_up, 0);
  if (!strcmp(name, "chimes")) return mr_process_keyed(keyed, set_chimes, chime, 0);
  if (!strcmp(name, "no-key")) return mr_process(in, keep);
  if (!strcmp(name, "undeclared")) return mr_process_keyed(keyed, put, NULL, 0);
  if (!strcmp(name, "list-as-map")) return mr_list_state(mr_process_keyed(keyed, put, NULL, 0), "seen", 0);
  if (!strcmp(name, "read-only")) return mr_broadcast_state(mr_connect_broadcast(in, in, put, pass), "seen");
  if (!strcmp(name, "keyless")) return mr_map_state(mr_connect_keyed_broadcast(keyed, in, pass, put, NULL, 0), "seen", 0);
  if (!strcmp(name, "stateless")) return mr_map_state(mr_map(in, same), "seen", 0);
  if (!strcmp(name, "reserved")) return mr_map_state(mr_process_keyed(keyed, put, NULL, 0), "state", 0);
  if (!strcmp(name, "no-count")) return mr_fold_window(keyed, mr_count_windows(0), add);
  if (!strcmp(name, "triggered-join")) return mr_join(keyed, keyed, mr_count_windows(2), add);
  if (!strcmp(name, "no-timestamps")) return mr_timestamps(in, NULL, 0);
  if (!describe_feature(name, &in)) mr_fail("there is no case '%s'", name);
  return in;
}

static mr_polled never_poll(void *self, const char *split, const char *offset) {
  mr_fail("a run has polled %p, %s, %s", self, split, offset);
  return (mr_polled){0};
}

static void never_write(void *self, const char *transaction, mr_value records) {
  mr_fail("a run has written %p, %s, %zu", self, transaction, mr_length(records));
}

/* A run replaces these connectors like any others. */
static void describe_custom(void) {
  mr_custom_options options = {.settings = mr_integer(1), .secrets = mr_list(1, mr_text("pw")), .bounded = true};
  mr_stream in = mr_name(mr_read(mr_custom_source((mr_source_reader){.poll = never_poll}, MR_JSON, options)), "in");
  mr_name(mr_write(in, mr_custom_sink((mr_sink_writer){.write = never_write}, MR_TEXT, (mr_custom_options){0})), "out");
}

void describe_small(const char *name) {
  if (!strcmp(name, "custom")) {
    describe_custom();
    return;
  }
  mr_stream in = mr_name(mr_read(mr_read_json(mr_list(1, mr_text("in")))), "in");
  mr_name(mr_write(transformed(name, in), mr_write_lines("out")), "out");
}
