/* Converts between strings and bytes, which takes about a hundred times as long in JavaScript. */

#include "encodings.h"

/* Returns the length of the character at `at`, or 0 unless it is complete and well-formed. */
static size_t character_length(const uint8_t *at, const uint8_t *end) {
  uint8_t first = *at;
  if (first < 0x80) return 1;
  if (first < 0xc2 || first > 0xf4) return 0;

  size_t length = first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4;
  if ((size_t)(end - at) < length) return 0;

  /* The range of the second byte rules out overlong forms, surrogates and points beyond Unicode. */
  uint8_t low = first == 0xe0 ? 0xa0 : first == 0xf0 ? 0x90 : 0x80;
  uint8_t high = first == 0xed ? 0x9f : first == 0xf4 ? 0x8f : 0xbf;
  if (at[1] < low || at[1] > high) return 0;

  for (size_t next = 2; next < length; next++) {
    if ((at[next] & 0xc0) != 0x80) return 0;
  }
  return length;
}

MR_NATIVE(decode_utf8) {
  size_t length;
  const uint8_t *bytes = JS_GetUint8Array(context, &length, arguments[0]);
  if (!bytes) return JS_EXCEPTION;

  for (size_t at = 0; at < length;) {
    size_t step = character_length(bytes + at, bytes + length);
    if (step == 0) return JS_UNDEFINED;
    at += step;
  }
  return JS_NewStringLen(context, (const char *)bytes, length);
}

MR_NATIVE(encode_utf8) {
  size_t length;
  const char *text = JS_ToCStringLen(context, &length, arguments[0]);
  if (!text) return JS_EXCEPTION;

  JSValue bytes = JS_NewUint8ArrayCopy(context, (const uint8_t *)text, length);
  JS_FreeCString(context, text);
  return bytes;
}

void mr_add_encodings(JSContext *context, JSValueConst natives) {
  mr_add_native(context, natives, "decodeUtf8", decode_utf8, 1);
  mr_add_native(context, natives, "encodeUtf8", encode_utf8, 1);
}
