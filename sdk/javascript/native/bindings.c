/* Makes the codec available to JavaScript. */

#include "natives.h"

/* A function that leaves unusual values to `*fallback`. */
#define WITH_FALLBACK(name) \
  static JSValue name(JSContext *context, JSValueConst self, int count, JSValueConst *arguments, int magic, JSValueConst *fallback)

WITH_FALLBACK(parse) {
  if (JS_IsString(arguments[0]) && JS_IsUndefined(arguments[1])) {
    size_t length;
    const char *text = JS_ToCStringLen(context, &length, arguments[0]);
    if (!text) return JS_EXCEPTION;

    bool has_tags;
    JSValue value = mr_read(context, text, length, &has_tags);
    JS_FreeCString(context, text);
    if (!JS_IsUndefined(value)) return value;
  }
  return JS_Call(context, *fallback, self, count, arguments);
}

WITH_FALLBACK(stringify) {
  static mr_buffer out;
  if (count != 1 || !mr_write(context, arguments[0], &out)) return JS_Call(context, *fallback, self, count, arguments);

  JSValue text = JS_NewStringLen(context, out.data, out.length);
  mr_clear(&out);
  return text;
}

WITH_FALLBACK(freeze) { return mr_freeze(context, arguments[0], *fallback); }
WITH_FALLBACK(thaw) { return mr_thaw(context, arguments[0], *fallback, arguments[1]); }

MR_NATIVE(freezer) { return JS_NewCFunctionData(context, freeze, 1, 0, 1, arguments); }
MR_NATIVE(thawer) { return JS_NewCFunctionData(context, thaw, 2, 0, 1, arguments); }
MR_NATIVE(clone_frozen) { return mr_clone(context, arguments[0]); }

MR_NATIVE(copy_plain) {
  int64_t values_max = INT64_MAX;
  if (count > 1 && JS_ToInt64(context, &values_max, arguments[1]) < 0) return JS_EXCEPTION;
  return mr_copy_plain(context, arguments[0], values_max);
}

/* Returns false after an exception. */
static bool write_any(JSContext *context, JSValueConst value, mr_buffer *out) {
  if (mr_write(context, value, out)) return true;

  JSValue string = JS_JSONStringify(context, value, JS_UNDEFINED, JS_UNDEFINED);
  if (JS_IsException(string)) return false;

  size_t length;
  const char *text = JS_ToCStringLen(context, &length, string);
  JS_FreeValue(context, string);
  if (!text) return false;

  mr_append(out, text, length);
  JS_FreeCString(context, text);
  return true;
}

MR_NATIVE(encode_lines) {
  static mr_buffer out;
  int64_t length;
  if (JS_GetLength(context, arguments[1], &length) < 0) return JS_EXCEPTION;

  bool is_written = write_any(context, arguments[0], &out);
  for (uint32_t at = 0; at < length && is_written; at++) {
    JSValue record = JS_GetPropertyUint32(context, arguments[1], at);
    mr_append_byte(&out, '\n');
    is_written = write_any(context, record, &out);
    JS_FreeValue(context, record);
  }

  JSValue bytes = is_written ? JS_NewArrayBufferCopy(context, (const uint8_t *)out.data, out.length) : JS_EXCEPTION;
  mr_clear(&out);
  return bytes;
}

static void replace_method(JSContext *context, JSValueConst object, const char *name, JSCFunctionData *function, int length) {
  JSValue original = JS_GetPropertyStr(context, object, name);
  JS_SetPropertyStr(context, object, name, JS_NewCFunctionData2(context, function, name, length, 0, 1, &original));
  JS_FreeValue(context, original);
}

void mr_add_codec(JSContext *context, JSValueConst natives) {
  mr_start_copier(context);

  JSValue codec = JS_NewObject(context);
  mr_add_native(context, codec, "freezer", freezer, 1);
  mr_add_native(context, codec, "thawer", thawer, 1);
  mr_add_native(context, codec, "clone", clone_frozen, 1);
  mr_add_native(context, codec, "copyPlain", copy_plain, 1);
  mr_add_native(context, codec, "encodeLines", encode_lines, 2);
  JS_SetPropertyStr(context, natives, "codec", codec);

  JSValue global = JS_GetGlobalObject(context);
  JSValue json = JS_GetPropertyStr(context, global, "JSON");
  replace_method(context, json, "parse", parse, 2);
  replace_method(context, json, "stringify", stringify, 3);
  JS_FreeValue(context, json);
  JS_FreeValue(context, global);
}
