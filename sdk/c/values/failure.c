/* The reason why a call has failed. */
#include <stdio.h>
#include <stdlib.h>

#include "../internal.h"

enum { MESSAGE_BYTES_MAX = 1024, RECORD_CHARACTERS_MAX = 500 };

const char *mr_failure;

/* Writes valid UTF-8 whatever the text holds: with anything else, the component would trap and the message be lost. */
static void put_cut(mr_buffer *out, mr_str text, size_t characters_max) {
  size_t at = 0;
  mr_puts(out, "");
  for (size_t count = 0; at < text.length && count < characters_max; count++) {
    size_t size = mr_character_bytes(text.data + at, text.length - at);
    if (size) mr_put(out, text.data + at, size);
    else mr_puts(out, "?");
    at += size ? size : 1;
  }
  if (at < text.length) mr_puts(out, "...");
}

void mr_fail(const char *format, ...) {
  if (mr_failure) return;
  mr_buffer text = {0};
  char line[MESSAGE_BYTES_MAX];
  va_list values;
  va_start(values, format);
  vsnprintf(line, sizeof line, format, values);
  va_end(values);
  put_cut(&text, mr_str_of(line), sizeof line);
  mr_failure = text.data;
}

void mr_blame(const char *what, mr_value cause) {
  mr_buffer text = {0};
  mr_puts(&text, mr_failure);
  mr_putf(&text, "\nThe %s: ", what);
  put_cut(&text, (mr_str){cause.json, cause.length}, RECORD_CHARACTERS_MAX);
  mr_forget_failure();
  mr_failure = text.data;
}

const char *mr_take_failure(void) {
  const char *message = mr_failure ? mr_c_string(mr_str_of(mr_failure)) : NULL;
  mr_forget_failure();
  return message;
}

void mr_forget_failure(void) {
  free((void *)mr_failure);
  mr_failure = NULL;
}
