/* Makes values and other JSON text. */
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "../internal.h"

void mr_put(mr_buffer *out, const char *data, size_t length) {
  if (out->capacity - out->length <= length) {
    out->capacity = 2 * out->capacity + length + 256;
    out->data = mr_checked(realloc(out->data, out->capacity));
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
  if (!mr_check_utf8(text)) text.length = 0;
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

mr_value mr_kept(mr_buffer *text) {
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
  unsigned char all_bits = 0;
  while (plain < text.length && !needs_escape(text.data[plain])) all_bits |= (unsigned char)text.data[plain++];
  if (plain == text.length && (all_bits < 0x80 || mr_check_utf8(text))) {
    char *quoted = mr_allocate(text.length + 3);
    quoted[0] = quoted[text.length + 1] = '"';
    memcpy(quoted + 1, text.data, text.length);
    quoted[text.length + 2] = 0;
    return (mr_value){quoted, text.length + 2};
  }
  mr_buffer json = {0};
  mr_put_string(&json, text);
  return mr_kept(&json);
}

mr_value mr_text(const char *text) { return mr_string(mr_str_of(text)); }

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
  return mr_kept(&json);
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
  return mr_kept(&json);
}

/* Returns whether a value is null, or begins with this bracket. Fails otherwise. */
static bool is_open_to(mr_value value, char bracket, const char *wanted) {
  if (mr_is_null(value) || (value.length && *value.json == bracket)) return true;
  mr_refuse(wanted, value);
  return false;
}

mr_value mr_with_item(mr_value list, mr_value item) {
  if (!is_open_to(list, '[', "a list") || mr_is_null(list)) return mr_list(1, item);
  mr_buffer json = {0};
  mr_value first;
  mr_put(&json, list.json, list.length - 1);
  if (mr_next(&list, &first)) mr_puts(&json, ",");
  mr_put_value(&json, item);
  mr_puts(&json, "]");
  return mr_kept(&json);
}

mr_value mr_with_member(mr_value object, const char *name, mr_value value) {
  if (!is_open_to(object, '{', "an object")) return mr_null();
  mr_buffer json = {0};
  mr_puts(&json, "{");
  for (mr_value key, old; mr_next(&object, &key) && mr_next(&object, &old);) {
    if (mr_is_text(key, name)) continue;
    mr_put_value(&json, key);
    mr_puts(&json, ":");
    mr_put_value(&json, old);
    mr_puts(&json, ",");
  }
  mr_put_string(&json, mr_str_of(name));
  mr_puts(&json, ":");
  mr_put_value(&json, value);
  mr_puts(&json, "}");
  return mr_kept(&json);
}
