/* Reads values. The core sends valid, NUL-terminated JSON. */
#include <stdlib.h>
#include <string.h>

#include "../internal.h"

static const char *string_end(const char *at) {
  for (at++; *at && *at != '"'; at++) {
    if (*at == '\\' && at[1]) at++;
  }
  return *at ? at + 1 : at;
}

/* Returns the end of a number, true, false or null. */
static const char *word_end(const char *at) {
  while (*at > ' ' && *at != ',' && *at != ']' && *at != '}' && *at != ':') at++;
  return at;
}

static const char *value_end(const char *at) {
  if (*at == '"') return string_end(at);
  if (*at != '[' && *at != '{') return word_end(at);
  for (int depth = 0; *at;) {
    if (*at == '"') {
      at = string_end(at);
      continue;
    }
    if (*at == '[' || *at == '{') depth++;
    if ((*at == ']' || *at == '}') && --depth == 0) return at + 1;
    at++;
  }
  return at;
}

mr_value mr_value_at(const char *json) { return (mr_value){json, (size_t)(value_end(json) - json)}; }

static void skip_space(mr_value *text) {
  while (text->length && strchr(" \t\r\n", *text->json)) {
    text->json++;
    text->length--;
  }
}

bool mr_next(mr_value *list, mr_value *item) {
  skip_space(list);
  if (!list->length) return false;
  char first = *list->json;
  if (first == ']' || first == '}') return false;
  if (first != ',' && first != '[' && first != '{' && first != ':') {
    if (!mr_is_null(*list)) mr_refuse("a list", *list);
    return false;
  }
  /* Skips the opening bracket, or the separator of two items. */
  list->json++;
  list->length--;
  skip_space(list);
  if (!list->length || *list->json == ']' || *list->json == '}') return false;
  *item = mr_value_at(list->json);
  list->json += item->length;
  list->length -= item->length;
  return true;
}

bool mr_is_null(mr_value value) { return value.length == 4 && !memcmp(value.json, "null", 4); }

bool mr_is_given(mr_value value) { return value.length && !mr_is_null(value); }

static unsigned read_hex(const char *digits) {
  char text[5] = {digits[0], digits[1], digits[2], digits[3], 0};
  return (unsigned)strtoul(text, NULL, 16);
}

/* Reads the escape of a code point, or the two of a surrogate pair. UTF-8 has no form for half a pair, so that becomes
   U+FFFD, as it does in a sink of text. */
static unsigned read_escaped(const char **at, const char *end) {
  enum { ESCAPE_BYTES = 6 };
  unsigned first = read_hex(*at + 2);
  const char *next = *at += ESCAPE_BYTES;
  if (first < 0xd800 || first > 0xdfff) return first;
  unsigned second = end - next >= ESCAPE_BYTES && next[0] == '\\' && next[1] == 'u' ? read_hex(next + 2) : 0;
  if (first >= 0xdc00 || second < 0xdc00 || second > 0xdfff) return 0xfffd;
  *at += ESCAPE_BYTES;
  return 0x10000 + ((first - 0xd800) << 10) + (second - 0xdc00);
}

mr_str mr_as_str(mr_value value) {
  if (value.length < 2 || *value.json != '"') return (mr_str){value.json, value.length};
  const char *at = value.json + 1, *end = value.json + value.length - 1;
  if (!memchr(at, '\\', (size_t)(end - at))) return (mr_str){at, (size_t)(end - at)};
  char *text = mr_allocate(value.length), *out = text;
  while (at < end) {
    if (*at != '\\') {
      *out++ = *at++;
      continue;
    }
    const char *plain = strchr("\"\"\\\\//b\bf\fn\nr\rt\t", at[1]);
    if (at[1] != 'u') {
      *out++ = plain[1];
      at += 2;
      continue;
    }
    out = mr_put_character(out, read_escaped(&at, end));
  }
  return (mr_str){text, (size_t)(out - text)};
}

void mr_refuse(const char *wanted, mr_value value) {
  enum { SHOWN_BYTES_MAX = 100 };
  size_t shown = value.length > SHOWN_BYTES_MAX ? SHOWN_BYTES_MAX : value.length;
  /* Cuts between two characters. */
  while (shown && shown < value.length && (value.json[shown] & 0xc0) == 0x80) shown--;
  mr_fail("expected %s, but got %.*s", wanted, (int)shown, value.json);
}

bool mr_as_bool(mr_value value) {
  bool is_true = value.length == 4 && !memcmp(value.json, "true", 4);
  bool is_false = value.length == 5 && !memcmp(value.json, "false", 5);
  if (!is_true && !is_false && !mr_is_null(value)) mr_refuse("true or false", value);
  return is_true;
}

bool mr_is_text(mr_value value, const char *text) {
  mr_str found = mr_as_str(value);
  return found.length == strlen(text) && !memcmp(found.data, text, found.length);
}

/* Returns whether a value begins with this bracket, or is what mr_next has left of one. Fails unless it is null. */
static bool can_search(mr_value value, char bracket, const char *wanted) {
  skip_space(&value);
  if (!value.length || mr_is_null(value)) return false;
  if (*value.json == bracket || strchr(",:]}", *value.json)) return true;
  mr_refuse(wanted, value);
  return false;
}

mr_value mr_member(mr_value object, const char *name) {
  if (!can_search(object, '{', "an object")) return mr_null();
  mr_value key, value;
  while (mr_next(&object, &key) && mr_next(&object, &value)) {
    if (mr_is_text(key, name)) return value;
  }
  return mr_null();
}

mr_value mr_item(mr_value list, size_t at) {
  if (!can_search(list, '[', "a list")) return mr_null();
  mr_value item;
  while (mr_next(&list, &item)) {
    if (at-- == 0) return item;
  }
  return mr_null();
}

size_t mr_length(mr_value list) {
  if (!can_search(list, '[', "a list")) return 0;
  mr_value item;
  size_t count = 0;
  while (mr_next(&list, &item)) count++;
  return count;
}

static bool is_space(char c) { return c == ' ' || (c >= '\t' && c <= '\r'); }

bool mr_next_word(mr_str *text, mr_str *word) {
  const char *at = text->data, *end = at + text->length;
  while (at < end && is_space(*at)) at++;
  word->data = at;
  while (at < end && !is_space(*at)) at++;
  word->length = (size_t)(at - word->data);
  *text = (mr_str){at, (size_t)(end - at)};
  return word->length > 0;
}
