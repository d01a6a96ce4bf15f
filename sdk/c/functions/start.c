/* Calls the functions that run before any record: the check of stored state, and `open`. */
#include "context.h"

void mr_call_open(const mr_function *function, mr_value given, mr_buffer *out) {
  mr_subtask subtask = {(int)mr_as_integer(mr_member(given, "subtask")), (int)mr_as_integer(mr_member(given, "parallelism")),
                        (int)mr_as_integer(mr_member(given, "maxParallelism"))};
  function->is.open(&subtask);
  mr_puts(out, "null");
}

void mr_call_check(const mr_function *function, mr_value given, mr_buffer *out) {
  static const char *const parts[] = {"keys", "state", "entryKeys", "entryValues", "records", "secondRecords", "triggerState"};
  enum { PART_COUNT = sizeof parts / sizeof *parts };
  mr_value part = mr_member(given, "part"), named = mr_member(given, "name"), items = mr_member(given, "items"), item;
  int what = 0;
  while (what < PART_COUNT && !mr_is_text(part, parts[what])) what++;
  if (what == PART_COUNT) mr_refuse("a part that this SDK knows", part);
  bool is_named = what == MR_STORED_ENTRY_KEY || what == MR_STORED_ENTRY_VALUE;
  const char *name = is_named ? mr_c_string(mr_as_str(named)) : NULL;
  mr_mark mark = mr_memory_mark();
  for (mr_value rest = items; !mr_failure && mr_next(&rest, &item);) {
    function->is.check((mr_stored)what, name, item);
    if (mr_failure) mr_blame("stored value", item);
    mr_release_since(&mark, NULL);
  }
  /* A key has no type that could give it another text. */
  mr_put_value(out, what == MR_STORED_KEY || what == MR_STORED_ENTRY_KEY ? items : mr_null());
}
