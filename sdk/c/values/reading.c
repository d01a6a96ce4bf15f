/* Reads values. The core sends valid, NUL-terminated JSON. */
#include <math.h>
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
  /* The opening bracket, or the separator of two items. */
  if (list->length && strchr("[{,:", *list->json)) {
    list->json++;
    list->length--;
    skip_space(list);
  }
  if (!list->length || *list->json == ']' || *list->json == '}') return false;
  *item = mr_value_at(list->json);
  list->json += item->length;
  list->length -= item->length;
  return true;
}

bool mr_is_null(mr_value value) { return value.length == 4 && !memcmp(value.json, "null", 4); }

static unsigned read_hex(const char *digits) {
  char text[5] = {digits[0], digits[1], digits[2], digits[3], 0};
  return (unsigned)strtoul(text, NULL, 16);
}

static char *put_character(char *out, unsigned c) {
  if (c < 0x80) {
    *out++ = (char)c;
  } else if (c < 0x800) {
    *out++ = (char)(0xc0 | c >> 6);
    *out++ = (char)(0x80 | (c & 0x3f));
  } else if (c < 0x10000) {
    *out++ = (char)(0xe0 | c >> 12);
    *out++ = (char)(0x80 | (c >> 6 & 0x3f));
    *out++ = (char)(0x80 | (c & 0x3f));
  } else {
    *out++ = (char)(0xf0 | c >> 18);
    *out++ = (char)(0x80 | (c >> 12 & 0x3f));
    *out++ = (char)(0x80 | (c >> 6 & 0x3f));
    *out++ = (char)(0x80 | (c & 0x3f));
  }
  return out;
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
    unsigned c = read_hex(at + 2);
    at += 6;
    if (c >= 0xd800 && c < 0xdc00 && at + 6 <= end && at[0] == '\\' && at[1] == 'u') {
      c = 0x10000 + ((c - 0xd800) << 10) + (read_hex(at + 2) - 0xdc00);
      at += 6;
    }
    out = put_character(out, c);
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

/* Fast path for integers that are too short to overflow 64 bits. Returns false for other values. */
static bool read_short(mr_value value, int64_t *number) {
  enum { DIGITS_MAX = 18 };
  bool is_negative = value.length && *value.json == '-';
  size_t at = is_negative;
  if (at == value.length || value.length - at > DIGITS_MAX) return false;
  int64_t read = 0;
  for (; at < value.length; at++) {
    if (value.json[at] < '0' || value.json[at] > '9') return false;
    read = 10 * read + (value.json[at] - '0');
  }
  *number = is_negative ? -read : read;
  return true;
}

int64_t mr_as_integer(mr_value value) {
  int64_t whole;
  if (read_short(value, &whole)) return whole;
  if (mr_is_null(value)) return 0;
  char *end;
  long long number = strtoll(value.json, &end, 10);
  if (end == value.json + value.length && value.length) return number;
  double real = strtod(value.json, &end);
  if (*value.json != '"' && end == value.json + value.length && value.length && real == floor(real) && fabs(real) < 9e18) {
    return (int64_t)real;
  }
  mr_refuse("a whole number", value);
  return 0;
}

double mr_as_number(mr_value value) {
  if (mr_is_null(value)) return 0;
  char *end;
  double number = strtod(value.json, &end);
  if (end == value.json + value.length && value.length) return number;
  mr_refuse("a number", value);
  return 0;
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

mr_value mr_member(mr_value object, const char *name) {
  mr_value key, value;
  while (mr_next(&object, &key) && mr_next(&object, &value)) {
    if (mr_is_text(key, name)) return value;
  }
  return mr_null();
}

mr_value mr_item(mr_value list, size_t at) {
  mr_value item;
  while (mr_next(&list, &item)) {
    if (at-- == 0) return item;
  }
  return mr_null();
}

size_t mr_length(mr_value list) {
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
