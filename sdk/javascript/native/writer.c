/* Writes plain values as JSON in UTF-8. It runs no JavaScript code, so giving up halfway has no effect. */

#include <math.h>

#include "codec.h"
#include "cutils.h"
#include "dtoa.h"

#define NUMBER_BYTES_MAX 32
#define SAFE_INTEGER_MAX 9007199254740991.0

static bool write_value(JSContext *context, JSValueConst value, mr_buffer *out, int depth);

static inline void write_text(mr_buffer *out, const char *text) { mr_append(out, text, strlen(text)); }

/* The engine will run out of memory again, and report it. */
static bool give_up_without_memory(JSContext *context) {
  JS_FreeValue(context, JS_GetException(context));
  return false;
}

static void write_number(double number, mr_buffer *out) {
  char *room = mr_reserve(out, NUMBER_BYTES_MAX);
  if (!isfinite(number)) {
    write_text(out, "null");
  } else if (fabs(number) <= SAFE_INTEGER_MAX && number == (double)(int64_t)number) {
    out->length += i64toa(room, (int64_t)number);
  } else {
    JSDTOATempMem memory;
    out->length += js_dtoa(room, number, 10, 0, JS_DTOA_FORMAT_FREE, &memory);
  }
}

static inline bool is_ordinary(uint32_t character) {
  return character >= ' ' && character < 0x80 && character != '"' && character != '\\';
}

static void write_character(uint32_t character, mr_buffer *out) {
  static const char letters[0x80] = {
      ['"'] = '"', ['\\'] = '\\', ['\b'] = 'b', ['\f'] = 'f', ['\n'] = 'n', ['\r'] = 'r', ['\t'] = 't',
  };

  if (character < 0x80 && letters[character]) {
    mr_append_byte(out, '\\');
    mr_append_byte(out, letters[character]);
  } else if (character < ' ' || is_surrogate(character)) {
    write_text(out, "\\u");
    for (int shift = 12; shift >= 0; shift -= 4) mr_append_byte(out, "0123456789abcdef"[(character >> shift) & 15]);
  } else {
    char *room = mr_reserve(out, UTF8_CHAR_LEN_MAX);
    out->length += utf8_encode((uint8_t *)room, character);
  }
}

static void write_latin1(const uint8_t *at, const uint8_t *end, mr_buffer *out) {
  for (;;) {
    char *room = mr_reserve(out, end - at);
    while (at < end && is_ordinary(*at)) *room++ = *at++;
    out->length = room - out->data;

    if (at == end) return;
    write_character(*at++, out);
  }
}

static void write_utf16(const uint16_t *at, const uint16_t *end, mr_buffer *out) {
  while (at < end) {
    uint32_t character = *at++;
    if (is_hi_surrogate(character) && at < end && is_lo_surrogate(*at)) character = from_surrogate(character, *at++);
    write_character(character, out);
  }
}

static void write_string(JSValueConst string, mr_buffer *out) {
  mr_characters text = mr_characters_of(string);
  mr_append_byte(out, '"');
  if (text.is_wide) {
    write_utf16(text.data, (const uint16_t *)text.data + text.length, out);
  } else {
    write_latin1(text.data, (const uint8_t *)text.data + text.length, out);
  }
  mr_append_byte(out, '"');
}

/* Writes and frees the result of a conversion to a string. */
static bool write_converted(JSContext *context, JSValue string, mr_buffer *out) {
  if (JS_IsException(string)) return give_up_without_memory(context);
  write_string(string, out);
  JS_FreeValue(context, string);
  return true;
}

static bool write_field(JSContext *context, JSAtom name, JSValueConst value, mr_buffer *out, int depth) {
  if (name == JS_ATOM_NULL || JS_IsUndefined(value)) return true;

  bool is_first = out->data[out->length - 1] == '{';
  if (!is_first) mr_append_byte(out, ',');
  if (!write_converted(context, JS_AtomToString(context, name), out)) return false;
  mr_append_byte(out, ':');
  return write_value(context, value, out, depth);
}

/* Lets the engine order the fields. */
static bool write_indexed_fields(JSContext *context, JSValueConst object, mr_buffer *out, int depth) {
  JSPropertyEnum *names;
  uint32_t count;
  if (JS_GetOwnPropertyNames(context, &names, &count, object, JS_GPN_STRING_MASK) < 0) return give_up_without_memory(context);

  bool is_written = true;
  for (uint32_t at = 0; at < count && is_written; at++) {
    JSValue field = JS_GetProperty(context, object, names[at].atom);
    is_written = write_field(context, names[at].atom, field, out, depth);
    JS_FreeValue(context, field);
  }
  JS_FreePropertyEnum(context, names, count);
  return is_written;
}

static bool write_object(JSContext *context, JSValueConst object, mr_buffer *out, int depth) {
  mr_contents contents;
  if (depth > MR_DEPTH_MAX || !mr_contents_of(context, object, &contents)) return false;

  mr_append_byte(out, contents.fields ? '{' : '[');
  if (contents.has_index) {
    if (!write_indexed_fields(context, object, out, depth)) return false;
  } else if (contents.fields) {
    for (uint32_t at = 0; at < contents.count; at++) {
      if (!write_field(context, contents.fields[at].name, contents.values[at], out, depth)) return false;
    }
  } else {
    for (uint32_t at = 0; at < contents.count; at++) {
      if (at > 0) mr_append_byte(out, ',');
      if (!write_value(context, contents.values[at], out, depth)) return false;
    }
  }
  mr_append_byte(out, contents.fields ? '}' : ']');
  return true;
}

static bool write_value(JSContext *context, JSValueConst value, mr_buffer *out, int depth) {
  switch (JS_VALUE_GET_NORM_TAG(value)) {
    case JS_TAG_STRING: write_string(value, out); return true;
    case JS_TAG_INT: write_number(JS_VALUE_GET_INT(value), out); return true;
    case JS_TAG_FLOAT64: write_number(JS_VALUE_GET_FLOAT64(value), out); return true;
    case JS_TAG_BOOL: write_text(out, JS_VALUE_GET_BOOL(value) ? "true" : "false"); return true;
    case JS_TAG_NULL: write_text(out, "null"); return true;
    case JS_TAG_STRING_ROPE: return write_converted(context, JS_ToString(context, value), out);
    case JS_TAG_OBJECT: return write_object(context, value, out, depth + 1);
    default: return false;
  }
}

bool mr_write(JSContext *context, JSValueConst value, mr_buffer *out) {
  size_t start = out->length;
  if (!mr_inherits_to_json(context) && write_value(context, value, out, 0)) return true;

  out->length = start;
  return false;
}
