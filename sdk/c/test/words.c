/* The application of sdk/vectors/application.json. */
#include <stdlib.h>
#include <string.h>

#include "../internal.h"
#include "cases.h"

static void split(mr_context *context, mr_value line) {
  mr_str rest = mr_as_str(line), word;
  while (mr_next_word(&rest, &word)) mr_emit(context, mr_string(word));
}

static mr_value count(mr_value total, mr_value record) {
  (void)record;
  return mr_integer(mr_as_integer(total) + 1);
}

static mr_value row(mr_value counted) {
  mr_str word = mr_as_str(mr_item(counted, 0));
  return mr_format("%.*s,%lld", (int)word.length, word.data, (long long)mr_as_integer(mr_item(counted, 1)));
}

static mr_value length(mr_value word) { return mr_integer((int64_t)mr_as_str(word).length); }

static void remember(mr_context *context, mr_value word) {
  const char *text = mr_c_string(mr_as_str(word));
  mr_accumulate(context, MR_COUNT, "words", 1);
  if (mr_is_null(mr_state(context)) || strcmp(text, mr_c_string(mr_as_str(mr_state(context)))) > 0) mr_set_state(context, word);
  if (!strcmp(text, "whale")) mr_output(context, "whales", word);
  mr_set_timer(context, 1000, MR_EVENT_TIME);
}

static void at_timer(mr_context *context, mr_clock clock) {
  (void)clock;
  mr_emit(context, mr_list(2, mr_key(context), mr_state(context)));
}

static mr_value append(mr_value lengths, mr_value word) {
  if (mr_is_null(lengths)) return mr_list(1, length(word));
  mr_buffer json = {0};
  mr_put(&json, lengths.json, lengths.length - 1);
  mr_putf(&json, ",%lld]", (long long)mr_as_integer(length(word)));
  mr_value all = {mr_c_string((mr_str){json.data, json.length}), json.length};
  free(json.data);
  return all;
}

static bool is_repeated(mr_value folded) { return mr_length(mr_item(folded, 1)) > 1; }

static int64_t time_of(mr_value word) { return mr_as_integer(length(word)); }

static mr_value all(mr_value word) {
  (void)word;
  return mr_format("all");
}

static int compare(const void *one, const void *other) { return strcmp(*(const char *const *)one, *(const char *const *)other); }

static void join(mr_context *context, mr_value key, mr_value words, const mr_window *window) {
  (void)key;
  const char *found[16];
  size_t count = 0;
  for (mr_value word; mr_next(&words, &word);) found[count++] = mr_c_string(mr_as_str(word));
  qsort(found, count, sizeof *found, compare);
  mr_buffer line = {0};
  mr_putf(&line, "%lld", (long long)window->start);
  for (size_t at = 0; at < count; at++) {
    mr_puts(&line, " ");
    mr_puts(&line, found[at]);
  }
  mr_emit(context, mr_string((mr_str){line.data, line.length}));
  free(line.data);
}

static bool is_no(mr_value word) { return !strcmp(mr_c_string(mr_as_str(word)), "no"); }

static mr_value both(mr_value one, mr_value other) {
  return mr_format("%s %s", mr_c_string(mr_as_str(one)), mr_c_string(mr_as_str(other)));
}

static void sizes(mr_context *context, mr_value key, mr_value words, mr_value noes, const mr_window *window) {
  (void)key;
  mr_emit(context, mr_format("%lld %zu %zu", (long long)window->start, mr_length(words), mr_length(noes)));
}

void describe_words(const mr_args *args) {
  const char *output = mr_output_folder(args);
  mr_stream words = mr_uid(mr_process(mr_name(mr_read(mr_read_lines(mr_inputs(args))), "lines"), split), "split");
  mr_stream counts = mr_uid(mr_fold_window(mr_key_by(words, NULL), mr_end_of_input(), count), "count");
  mr_name(mr_write(mr_map(counts, row), mr_write_lines(output)), "counts");
  mr_stream last = mr_uid(mr_process_keyed(mr_key_by(words, length), remember, at_timer, 0), "last");
  mr_name(mr_write(last, mr_write_csv(output)), "last");
  mr_name(mr_write(mr_side_output(last, "whales"), mr_write_lines(output)), "whales");
  mr_stream running = mr_uid(mr_fold(mr_key_by(words, NULL), append), "running");
  mr_name(mr_write(mr_filter(running, is_repeated), mr_write_json(output)), "running");
  mr_stream timed = mr_timestamps(words, time_of, 1000);
  mr_keyed_stream every = mr_key_by(timed, all), noes = mr_key_by(mr_filter(timed, is_no), all);
  mr_name(mr_write(mr_uid(mr_process_window(every, mr_tumbling(3), join), "windows"), mr_write_lines(output)), "windows");
  mr_name(mr_write(mr_uid(mr_join(every, noes, mr_tumbling(3), both), "joined"), mr_write_lines(output)), "joined");
  mr_name(mr_write(mr_uid(mr_co_group(every, noes, mr_tumbling(3), sizes), "groups"), mr_write_lines(output)), "groups");
  mr_stream near = mr_uid(mr_interval_join(every, noes, (mr_interval){.from_ms = -1}, both), "near");
  mr_name(mr_write(near, mr_write_lines(output)), "near");
  mr_stream values = mr_name(mr_read(mr_read_json(mr_list(1, mr_format("values")))), "values");
  mr_stream keys = mr_uid(mr_fold_window(mr_key_by(values, NULL), mr_end_of_input(), count), "keys");
  mr_name(mr_write(keys, mr_write_json(output)), "keys");
  mr_write(keys, (mr_connector){.name = "discard", .records = MR_JSON});
}
