/* Exports `functions` and imports `services` of sdk/core/wit, in the canonical ABI of the component model. */
#ifdef __wasm__
#include <stdlib.h>
#include <string.h>

#include "internal.h"

#define EXPORT(name) __attribute__((export_name(name)))
#define FUNCTION(name) EXPORT("millrace:functions/functions@0.1.0#" name)

/* A result<string, string>. */
typedef struct {
  bool is_error;
  const char *text;
  size_t length;
} result;

__attribute__((import_module("millrace:functions/services@0.1.0"), import_name("request"))) void mr_imported_request(
    const char *request, size_t length, result *answer);

static result outcome;
static mr_buffer out;

/* Allocates an extra byte for a NUL terminator, so that the JSON parser needs no length checks. */
EXPORT("cabi_realloc") void *mr_reallocate(void *old, size_t old_size, size_t align, size_t size) {
  (void)old_size;
  (void)align;
  char *memory = realloc(old, size + 1);
  if (!memory) abort();
  memory[size] = 0;
  return memory;
}

static void *answer(bool is_good, char *input) {
  mr_str text = is_good ? (mr_str){out.data, out.length} : mr_str_of(mr_failure);
  outcome.is_error = !is_good;
  outcome.text = text.data;
  outcome.length = text.length;
  free(input);
  return &outcome;
}

static char *request(mr_str text) {
  result answered;
  mr_imported_request(text.data, text.length, &answered);
  /* mr_reallocate has made room for the text. */
  char *owned = (char *)answered.text;
  if (!answered.is_error) return owned;
  mr_fail("%.*s", (int)answered.length, owned);
  free(owned);
  return NULL;
}

/* Strict C does not declare these. */
extern char **environ;
int setenv(const char *name, const char *value, int overwrite);

static bool has_variables;
/* The names that the builder has looked up, as the items of a JSON list. */
static mr_buffer read_by_builder;

/* Stands in for getenv (see millrace.h), in order to note the builder's lookups. */
char *mr_getenv(const char *name) {
  if (!has_variables) {
    if (read_by_builder.length) mr_puts(&read_by_builder, ",");
    mr_put_string(&read_by_builder, mr_str_of(name));
  }

  size_t length = strlen(name);
  for (char **entry = environ; entry && *entry; entry++) {
    if (strncmp(*entry, name, length) == 0 && (*entry)[length] == '=') return *entry + length + 1;
  }
  return NULL;
}

/* Sets the job's variables, once: the C library read them when there were none. Fails if the builder has missed one. */
static bool load_variables(void) {
  if (has_variables) return true;

  mr_buffer question = {0};
  mr_puts(&question, "{\"variables\":[");
  if (read_by_builder.length) mr_put(&question, read_by_builder.data, read_by_builder.length);
  mr_puts(&question, "]}");
  char *reply = request((mr_str){question.data, question.length});
  free(question.data);
  if (!reply) return false;

  mr_value pairs = mr_value_at(reply), pair;
  while (mr_next(&pairs, &pair)) {
    const char *name = mr_c_string(mr_as_str(mr_item(pair, 0)));
    const char *value = mr_c_string(mr_as_str(mr_item(pair, 1)));
    if (setenv(name, value, true) != 0) abort();
  }
  free(reply);
  has_variables = true;
  return true;
}

static void begin(void) {
  mr_services = request;
  mr_forget_failure();
  out.length = 0;
  mr_release();
}

FUNCTION("build") void *mr_exported_build(char *context, size_t length) {
  (void)length;
  begin();
  return answer(mr_build(context, &out), context);
}

FUNCTION("call") void *mr_exported_call(int function, char *input, size_t length) {
  begin();
  return answer(load_variables() && mr_call(function, (mr_value){input, length}, &out), input);
}
#endif
