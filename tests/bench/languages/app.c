/* Counts generated numbers by their last three digits, or with `--entries` in one map state of that size. */
#include <millrace.h>
#include <stdlib.h>

enum { ENDING = 3 };

static long long entries;

static mr_value ending(mr_value record) {
  mr_str number = mr_as_str(record);
  size_t cut = number.length > ENDING ? number.length - ENDING : 0;
  return mr_string((mr_str){number.data + cut, number.length - cut});
}

static mr_value count(mr_value total, mr_value number) {
  (void)number;
  return mr_integer(mr_as_integer(total) + 1);
}

static mr_value given(const mr_args *args, const char *name) { return mr_integer(atoll(mr_argument(args, name, "0"))); }

static mr_value all(mr_value record) {
  (void)record;
  return mr_integer(0);
}

static void update(mr_context *context, mr_value record) {
  mr_str digits = mr_as_str(record);
  long long number = 0;
  for (size_t at = 0; at < digits.length; at++) number = number * 10 + digits.data[at] - '0';
  mr_value entry = mr_integer(number % entries);
  mr_value total = count(mr_entry(context, "counts", entry), record);
  mr_set_entry(context, "counts", entry, total);
  mr_emit(context, total);
}

void mr_application(const mr_args *args) {
  mr_value options = mr_object(2, "rows", given(args, "rows"), "rows-per-second", given(args, "rate"));
  mr_stream numbers = mr_read((mr_connector){"datagen", MR_TEXT, options});
  entries = mr_as_integer(given(args, "entries"));
  mr_stream counted;
  if (entries) {
    counted = mr_process_keyed(mr_key_by(numbers, all), update, NULL, 0);
    mr_map_state(counted, "counts", 0);
  } else {
    counted = mr_fold(mr_key_by(mr_map(numbers, ending), NULL), count);
  }
  mr_write(counted, (mr_connector){"discard", MR_JSON, mr_object(0)});
}
