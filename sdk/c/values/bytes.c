/* Bytes, which JSON lacks. They travel as base64 in a tag (sdk/inspect/src/tags.rs). */
#include <stdlib.h>
#include <string.h>

#include "../internal.h"

/* The name of a tag's only member: U+FDD0. */
#define MARKER "\xef\xb7\x90"

static const char base64_digits[] = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";

static size_t base64_length(mr_str bytes) { return (bytes.length + 2) / 3 * 4; }

static void to_base64(mr_str bytes, char *text) {
  size_t written = 0;
  unsigned bits = 0, count = 0;
  for (size_t at = 0; at < bytes.length; at++) {
    bits = bits << 8 | (unsigned char)bytes.data[at];
    for (count += 8; count >= 6; count -= 6) text[written++] = base64_digits[bits >> (count - 6) & 63];
  }
  if (count) text[written++] = base64_digits[bits << (6 - count) & 63];
  memset(text + written, '=', base64_length(bytes) - written);
}

void mr_put_base64(mr_buffer *out, mr_str bytes) {
  size_t length = base64_length(bytes) + 2;
  char *text = mr_checked(malloc(length));
  text[0] = text[length - 1] = '"';
  to_base64(bytes, text + 1);
  mr_put(out, text, length);
  free(text);
}

size_t mr_from_base64(mr_str text, char *bytes, size_t size) {
  size_t length = 0;
  unsigned bits = 0, count = 0;
  for (size_t at = 0; at < text.length && length < size; at++) {
    const char *digit = strchr(base64_digits, text.data[at]);
    if (!digit) break;
    bits = bits << 6 | (unsigned)(digit - base64_digits);
    count += 6;
    if (count < 8) continue;
    count -= 8;
    bytes[length++] = (char)(bits >> count);
  }
  return length;
}

mr_value mr_bytes(mr_str bytes) {
  char *text = mr_allocate(base64_length(bytes));
  to_base64(bytes, text);
  return mr_object(1, MARKER, mr_list(2, mr_text("bytes"), mr_string((mr_str){text, base64_length(bytes)})));
}

mr_str mr_as_bytes(mr_value value) {
  if (mr_is_null(value)) return (mr_str){"", 0};
  mr_value tag = value.length && *value.json == '{' ? mr_member(value, MARKER) : mr_null();
  if (!mr_is_text(mr_item(tag, 0), "bytes")) {
    mr_refuse("bytes", value);
    return (mr_str){"", 0};
  }
  mr_str text = mr_as_str(mr_item(tag, 1));
  char *bytes = mr_allocate(text.length);
  return (mr_str){bytes, mr_from_base64(text, bytes, text.length)};
}
