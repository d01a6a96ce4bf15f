/* A libFuzzer target: the codec must agree with the engine's own JSON functions. Run it with `just fuzz javascript-json`. */

#undef NDEBUG
#include <assert.h>

#include "codec.h"

static JSContext *context;
/* Stands in for the SDK's fallbacks. */
static JSValue identity;

int LLVMFuzzerInitialize(int *count, char ***arguments) {
  context = JS_NewContext(JS_NewRuntime());
  mr_start_copier(context);

  const char *source = "(value) => value";
  identity = JS_Eval(context, source, strlen(source), "fuzz", JS_EVAL_TYPE_GLOBAL);
  return 0;
}

/* Frees the value. */
static void expect_json(JSValue value, const char *expected) {
  mr_buffer out = {0};
  if (mr_write(context, value, &out)) assert(out.length == strlen(expected) && memcmp(out.data, expected, out.length) == 0);
  free(out.data);
  JS_FreeValue(context, value);
}

static void check_copies(JSValueConst value, JSValueConst reference) {
  JSValue string = JS_JSONStringify(context, reference, JS_UNDEFINED, JS_UNDEFINED);
  const char *expected = JS_ToCString(context, string);
  expect_json(JS_DupValue(context, value), expected);
  expect_json(mr_clone(context, value), expected);
  expect_json(mr_copy_plain(context, value, INT64_MAX), expected);
  expect_json(mr_freeze(context, value, identity), expected);
  JS_FreeCString(context, expected);
  JS_FreeValue(context, string);

  /* Malformed tags may fail, but must not crash. */
  JS_FreeValue(context, mr_thaw(context, value, identity, JS_UNDEFINED));
}

static bool may_be_too_deep(const char *text) {
  int brackets = 0;
  for (; *text; text++) brackets += *text == '[' || *text == '{';
  return brackets > MR_DEPTH_MAX;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
  /* The reader only ever gets UTF-8. The engine replaces invalid bytes. */
  JSValue string = JS_NewStringLen(context, (const char *)data, size);
  size_t length;
  const char *text = JS_ToCStringLen(context, &length, string);

  bool has_tags;
  JSValue value = mr_read(context, text, length, &has_tags);
  JSValue reference = JS_ParseJSON(context, text, length, "fuzz");
  if (JS_IsUndefined(value)) {
    assert(JS_IsException(reference) || may_be_too_deep(text));
  } else {
    assert(!JS_IsException(reference));
    check_copies(value, reference);
  }

  JS_FreeValue(context, JS_GetException(context));
  JS_FreeValue(context, reference);
  JS_FreeValue(context, value);
  JS_FreeCString(context, text);
  JS_FreeValue(context, string);
  return 0;
}
