/* Counts generated numbers by their last three digits. */
#include <millrace.h>
#include <stdlib.h>

enum { ENDING = 3 };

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

void mr_application(const mr_args *args) {
  mr_value options = mr_object(2, "rows", given(args, "rows"), "rows-per-second", given(args, "rate"));
  mr_stream endings = mr_map(mr_read((mr_connector){"datagen", MR_TEXT, options}), ending);
  mr_write(mr_fold(mr_key_by(endings, NULL), count), (mr_connector){"discard", MR_JSON, mr_object(0)});
}
