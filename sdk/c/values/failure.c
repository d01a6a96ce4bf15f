/* The reason why a call has failed. */
#include <stdio.h>
#include <stdlib.h>

#include "../internal.h"

enum { MESSAGE_BYTES_MAX = 1024, RECORD_CHARACTERS_MAX = 500 };

const char *mr_failure;

/* Returns the size of the UTF-8 character with which a text begins, or 0 if that is none. */
static size_t character_bytes(const unsigned char *at, size_t left) {
  if (*at < 0x80) return 1;
  size_t size = *at < 0xe0 ? 2 : *at < 0xf0 ? 3 : 4;
  if (*at < 0xc2 || *at > 0xf4 || size > left) return 0;
  /* These bounds rule out overlong forms, surrogates, and what lies beyond U+10FFFF. */
  if (at[1] < (*at == 0xe0 ? 0xa0 : *at == 0xf0 ? 0x90 : 0x80)) return 0;
  if (at[1] > (*at == 0xed ? 0x9f : *at == 0xf4 ? 0x8f : 0xbf)) return 0;
  for (size_t next = 2; next < size; next++) {
    if ((at[next] & 0xc0) != 0x80) return 0;
  }
  return size;
}

/* Writes valid UTF-8 whatever the text holds: with anything else, the component would trap and the message be lost. */
static void put_cut(mr_buffer *out, mr_str text, size_t characters_max) {
  size_t at = 0;
  mr_puts(out, "");
  for (size_t count = 0; at < text.length && count < characters_max; count++) {
    size_t size = character_bytes((const unsigned char *)text.data + at, text.length - at);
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

void mr_forget_failure(void) {
  free((void *)mr_failure);
  mr_failure = NULL;
}
