/* Exports `functions` and imports `services` of sdk/core/wit, in the canonical ABI of the component model. */
#ifdef __wasm__
#include <stdlib.h>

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
  return answer(mr_call(function, (mr_value){input, length}, &out), input);
}
#endif
