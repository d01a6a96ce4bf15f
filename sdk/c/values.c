/* JSON values. They are kept as text, and parsed only where they are read. */
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "internal.h"

const char *mr_failure;

void mr_fail(const char *format, ...) {
  if (mr_failure) return;
  mr_buffer text = {0};
  char line[1024];
  va_list values;
  va_start(values, format);
  vsnprintf(line, sizeof line, format, values);
  va_end(values);
  mr_puts(&text, line);
  mr_failure = text.data;
}

static void *checked(void *memory) {
  if (!memory) {
    fputs("there is no memory left\n", stderr);
    abort();
  }
  return memory;
}

/* ---- Memory of a call ---- */

typedef struct block {
  struct block *next;
  size_t used, size;
  char data[];
} block;

enum { BLOCK_BYTES = 64 * 1024 };
static block *blocks;

void *mr_allocate(size_t size) {
  size = (size + 15) & ~(size_t)15;
  if (!blocks || blocks->size - blocks->used < size) {
    size_t bytes = size > BLOCK_BYTES ? size : BLOCK_BYTES;
    block *made = checked(malloc(sizeof *made + bytes));
    *made = (block){blocks, 0, bytes};
    blocks = made;
  }
  void *memory = blocks->data + blocks->used;
  blocks->used += size;
  return memory;
}

void mr_release(void) {
  /* Keep the last block for the next call. */
  while (blocks && blocks->next) {
    block *next = blocks->next;
    free(blocks);
    blocks = next;
  }
  if (blocks) blocks->used = 0;
}

/* ---- Writing ---- */

void mr_put(mr_buffer *out, const char *data, size_t length) {
  if (out->capacity - out->length <= length) {
    out->capacity = 2 * out->capacity + length + 256;
    out->data = checked(realloc(out->data, out->capacity));
  }
  memcpy(out->data + out->length, data, length);
  out->length += length;
  out->data[out->length] = 0;
}

void mr_puts(mr_buffer *out, const char *text) { mr_put(out, text, strlen(text)); }

void mr_putf(mr_buffer *out, const char *format, ...) {
  char text[128];
  va_list values;
  va_start(values, format);
  int length = vsnprintf(text, sizeof text, format, values);
  va_end(values);
  mr_put(out, text, (size_t)length);
}

void mr_put_value(mr_buffer *out, mr_value value) { mr_put(out, value.json, value.length); }

static bool needs_escape(char c) { return (unsigned char)c < ' ' || c == '"' || c == '\\'; }

void mr_put_string(mr_buffer *out, mr_str text) {
  mr_put(out, "\"", 1);
  size_t written = 0;
  for (size_t at = 0; at < text.length; at++) {
    if (!needs_escape(text.data[at])) continue;
    mr_put(out, text.data + written, at - written);
    mr_putf(out, "\\u%04x", (unsigned char)text.data[at]);
    written = at + 1;
  }
  mr_put(out, text.data + written, text.length - written);
  mr_put(out, "\"", 1);
}

/* Moves the text of a buffer to memory of this call, and returns it as a value. */
static mr_value kept(mr_buffer *text) {
  char *json = mr_allocate(text->length + 1);
  memcpy(json, text->data, text->length + 1);
  mr_value value = {json, text->length};
  free(text->data);
  return value;
}

mr_str mr_str_of(const char *text) { return (mr_str){text, strlen(text)}; }

const char *mr_c_string(mr_str text) {
  char *copy = mr_allocate(text.length + 1);
  memcpy(copy, text.data, text.length);
  copy[text.length] = 0;
  return copy;
}

mr_value mr_null(void) { return (mr_value){"null", 4}; }
mr_value mr_bool(bool is_true) { return is_true ? (mr_value){"true", 4} : (mr_value){"false", 5}; }

/* Avoids printf, which is slow. Jobs that count records create many integers. */
mr_value mr_integer(int64_t number) {
  enum { DIGITS_MAX = 20 };
  char *text = mr_allocate(DIGITS_MAX + 1), *end = text + DIGITS_MAX, *at = end;
  uint64_t rest = number < 0 ? -(uint64_t)number : (uint64_t)number;
  *end = 0;
  do *--at = (char)('0' + rest % 10);
  while (rest /= 10);
  if (number < 0) *--at = '-';
  return (mr_value){at, (size_t)(end - at)};
}

mr_value mr_number(double number) {
  if (!isfinite(number)) {
    mr_fail("%f is not a JSON value", number);
    return mr_null();
  }
  char *json = mr_allocate(32);
  return (mr_value){json, (size_t)snprintf(json, 32, "%.17g", number)};
}

mr_value mr_string(mr_str text) {
  size_t plain = 0;
  while (plain < text.length && !needs_escape(text.data[plain])) plain++;
  if (plain == text.length) {
    char *quoted = mr_allocate(text.length + 3);
    quoted[0] = quoted[text.length + 1] = '"';
    memcpy(quoted + 1, text.data, text.length);
    quoted[text.length + 2] = 0;
    return (mr_value){quoted, text.length + 2};
  }
  mr_buffer json = {0};
  mr_put_string(&json, text);
  return kept(&json);
}

mr_value mr_format(const char *format, ...) {
  va_list values, again;
  va_start(values, format);
  va_copy(again, values);
  size_t length = (size_t)vsnprintf(NULL, 0, format, values);
  char *text = mr_allocate(length + 1);
  vsnprintf(text, length + 1, format, again);
  va_end(again);
  va_end(values);
  return mr_string((mr_str){text, length});
}

mr_value mr_list(size_t count, ...) {
  mr_buffer json = {0};
  va_list values;
  va_start(values, count);
  for (size_t at = 0; at < count; at++) {
    mr_put(&json, at ? "," : "[", 1);
    mr_put_value(&json, va_arg(values, mr_value));
  }
  va_end(values);
  mr_puts(&json, count ? "]" : "[]");
  return kept(&json);
}

mr_value mr_object(size_t count, ...) {
  mr_buffer json = {0};
  va_list values;
  va_start(values, count);
  for (size_t at = 0; at < count; at++) {
    mr_put(&json, at ? "," : "{", 1);
    mr_put_string(&json, mr_str_of(va_arg(values, const char *)));
    mr_put(&json, ":", 1);
    mr_put_value(&json, va_arg(values, mr_value));
  }
  va_end(values);
  mr_puts(&json, count ? "}" : "{}");
  return kept(&json);
}

/* ---- Reading. The core sends valid, NUL-terminated JSON. ---- */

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

/* Fails the job because a value has the wrong type. */
static void refuse(const char *wanted, mr_value value) {
  mr_fail("expected %s, but got %.*s", wanted, (int)(value.length > 100 ? 100 : value.length), value.json);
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
  refuse("a whole number", value);
  return 0;
}

double mr_as_number(mr_value value) {
  if (mr_is_null(value)) return 0;
  char *end;
  double number = strtod(value.json, &end);
  if (end == value.json + value.length && value.length) return number;
  refuse("a number", value);
  return 0;
}

bool mr_as_bool(mr_value value) {
  bool is_true = value.length == 4 && !memcmp(value.json, "true", 4);
  if (!is_true && !mr_is_null(value) && !(value.length == 5 && !memcmp(value.json, "false", 5))) refuse("true or false", value);
  return is_true;
}

mr_value mr_member(mr_value object, const char *name) {
  mr_value key, value;
  size_t length = strlen(name);
  while (mr_next(&object, &key) && mr_next(&object, &value)) {
    mr_str found = mr_as_str(key);
    if (found.length == length && !memcmp(found.data, name, length)) return value;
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
