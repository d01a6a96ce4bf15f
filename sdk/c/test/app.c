/* The tests' one application, which also runs as the built component. */
#include <stdio.h>
#include <string.h>

#include "cases.h"

static mr_value greeting(mr_value record) {
  (void)record;
  char line[64] = "";
  FILE *file = fopen("greeting.txt", "r");
  if (!file || !fgets(line, sizeof line, file)) mr_fail("greeting.txt cannot be read");
  if (file) fclose(file);
  return mr_string((mr_str){line, strcspn(line, "\n")});
}

void mr_application(const mr_args *args) {
  const char *name = mr_argument(args, "case", "words");
  if (!strcmp(name, "words")) describe_words(args);
  else if (!strcmp(name, "operators")) describe_operators(args);
  else describe_small(name);
  /* Goes along with another case, to save a run of the built component. */
  if (mr_has_argument(args, "greet")) {
    mr_stream guests = mr_name(mr_read(mr_read_lines(mr_list(1, mr_text("guests")))), "guests");
    mr_name(mr_write(mr_map(guests, greeting), mr_write_lines("out")), "greetings");
  }
}
