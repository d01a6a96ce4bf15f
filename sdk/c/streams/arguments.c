/* The arguments of a run. */
#include "plan.h"

static mr_value asked(const mr_args *args, const char *name) {
  mr_puts(args->asked, args->asked->length ? "," : "");
  mr_put_string(args->asked, mr_str_of(name));
  return mr_member(args->given, name);
}

bool mr_has_argument(const mr_args *args, const char *name) { return !mr_is_null(asked(args, name)); }

const char *mr_argument(const mr_args *args, const char *name, const char *otherwise) {
  mr_value values = asked(args, name);
  if (mr_is_null(values)) {
    if (!otherwise) mr_fail("argument --%s is missing", name);
    return otherwise ? otherwise : "";
  }
  mr_value value = mr_item(values, 0);
  if (mr_length(values) > 1) mr_fail("argument --%s is given more than once", name);
  if (mr_is_null(value)) mr_fail("argument --%s needs a value", name);
  return mr_c_string(mr_as_str(value));
}

mr_value mr_inputs(const mr_args *args) {
  mr_value inputs = asked(args, "input");
  if (!mr_is_null(inputs)) return inputs;
  mr_fail("argument --input is missing; give it once for each path");
  return mr_list(0);
}

const char *mr_output_folder(const mr_args *args) { return mr_argument(args, "output", NULL); }
