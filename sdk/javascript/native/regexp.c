/* With the flag `v`, the engine applies the rules for character classes to the whole pattern, and so rejects /\d-\d/v.
   engine.c routes all patterns through this file, which escapes the affected characters. */

#include <stdio.h>

#include "buffer.h"
#include "libregexp.h"

static bool needs_escape(char previous, char character) {
  if (character == '-' || character == '/') return true;
  return character == previous && character != '\0' && strchr("&!#%,:;<=>@`~", character);
}

/* The engine matches the strings of a character class forwards, even in a lookbehind. */
static bool may_look_behind_for_strings(const char *pattern) {
  bool looks_behind = strstr(pattern, "(?<=") || strstr(pattern, "(?<!");
  bool has_strings = strstr(pattern, "\\q{") || strstr(pattern, "_Emoji") || strstr(pattern, "_Sequence}");
  return looks_behind && has_strings;
}

/* Like lre_compile. */
uint8_t *mr_compile_regexp(int *size, char *error, int error_size, const char *pattern, size_t length, int flags, void *context) {
  if (!(flags & LRE_FLAG_UNICODE_SETS)) return lre_compile(size, error, error_size, pattern, length, flags, context);

  if (may_look_behind_for_strings(pattern)) {
    snprintf(error, error_size, "a lookbehind cannot be combined with strings in a class");
    return NULL;
  }

  mr_buffer escaped = {0};
  int class_depth = 0;
  for (size_t at = 0; at < length;) {
    const char *token = pattern + at;
    size_t token_length = 1;
    if (*token == '\\' && at + 1 < length) token_length = 2;
    /* A group may have modifiers, as in (?-i:a). */
    if (*token == '(' && token[1] == '?') token_length = 2 + strspn(token + 2, "ims-");
    if (*token == '[') class_depth++;
    if (*token == ']') class_depth--;

    if (class_depth == 0 && needs_escape(at > 0 ? token[-1] : '\0', *token)) {
      char escape[sizeof "\\x00"];
      mr_append(&escaped, escape, snprintf(escape, sizeof escape, "\\x%02x", *token));
    } else {
      mr_append(&escaped, token, token_length);
    }
    at += token_length;
  }

  mr_append_byte(&escaped, '\0');
  uint8_t *bytecode = lre_compile(size, error, error_size, escaped.data, escaped.length - 1, flags, context);
  free(escaped.data);
  return bytecode;
}
