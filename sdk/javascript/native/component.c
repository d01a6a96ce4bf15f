/* Implements the world `language` of sdk/core/wit in the canonical ABI, by calling the exports of ../runtime.js. */

#include "encodings.h"
#include "natives.h"
#include "texts.h"

#define EXPORT(name) __attribute__((export_name(name)))
#define FUNCTION(name) EXPORT("millrace:functions/functions@0.1.0#" name)

/* The engine throws a RangeError when it has used this much of the stack in linear memory, after about 1,400 calls.
   The host's stack, whose overflow is a trap, holds about 1,600. */
#define STACK_BYTES_MAX (1024 * 1024)

/* The first cycle collection writes to every page of the snapshot, which idle instances otherwise share. */
#define FIRST_COLLECTION_BYTES (6 * 1024 * 1024)

/* A result<string, string>. */
typedef struct {
  bool is_error;
  const char *text;
  size_t length;
} result;

__attribute__((import_module("millrace:functions/services@0.1.0"), import_name("request"))) void mr_imported_request(
    const char *request, size_t length, result *answer);

static JSContext *main_context;
static JSValue build_function, call_function;

/* The input of the current call. */
static char *input;
static size_t input_length;

/* Allocates an extra byte, for the NUL that the reader needs. */
EXPORT("cabi_realloc") void *mr_reallocate(void *old, size_t old_size, size_t align, size_t size) {
  char *memory = realloc(old, size + 1);
  if (!memory) abort();
  memory[size] = '\0';
  return memory;
}

MR_NATIVE(request) {
  size_t length;
  const char *text = JS_ToCStringLen(context, &length, arguments[0]);
  if (!text) return JS_EXCEPTION;

  result answer;
  mr_imported_request(text, length, &answer);
  JS_FreeCString(context, text);

  JSValue string = JS_NewStringLen(context, answer.text, answer.length);
  free((void *)answer.text);
  if (!answer.is_error || JS_IsException(string)) return string;

  JSValue error = JS_NewError(context);
  JS_DefinePropertyValueStr(context, error, "message", string, JS_PROP_WRITABLE | JS_PROP_CONFIGURABLE);
  return JS_Throw(context, error);
}

MR_NATIVE(input_text) { return JS_NewStringLen(context, input, input_length); }

MR_NATIVE(read_input) {
  bool has_tags;
  JSValue value = mr_read(context, input, input_length, &has_tags);
  if (JS_IsUndefined(value)) {
    has_tags = strstr(input, MR_MARKER) != NULL;
    value = JS_ParseJSON(context, input, input_length, "input");
  }
  if (JS_IsException(value)) return value;

  JSValue pair[] = {value, JS_NewBool(context, has_tags)};
  return JS_NewArrayFrom(context, 2, pair);
}

/* Calls a function that returns a string or UTF-8 in an ArrayBuffer, or throws a string. Frees the text. */
static result *answer(JSValueConst function, int number, char *text, size_t length) {
  /* The host reads the outcome after the call has returned, so one of these owns its text until the next call. */
  static JSValue bytes = JS_UNDEFINED;
  static const char *string;
  static result outcome;
  JS_FreeValue(main_context, bytes);
  JS_FreeCString(main_context, string);
  bytes = JS_UNDEFINED;
  string = NULL;

  input = text;
  input_length = length;
  JSValue argument = JS_NewInt32(main_context, number);
  JSValue value = JS_Call(main_context, function, JS_UNDEFINED, 1, &argument);
  free(text);
  input = "";
  input_length = 0;

  outcome.is_error = JS_IsException(value);
  if (outcome.is_error) value = JS_GetException(main_context);

  if (JS_IsArrayBuffer(value)) {
    bytes = value;
    outcome.text = (const char *)JS_GetArrayBuffer(main_context, &outcome.length, bytes);
  } else {
    string = JS_ToCStringLen(main_context, &outcome.length, value);
    outcome.text = string;
    JS_FreeValue(main_context, value);
  }
  if (!outcome.text) abort();
  return &outcome;
}

FUNCTION("build") result *mr_build(char *text, size_t length) { return answer(build_function, 0, text, length); }

FUNCTION("call") result *mr_call(int number, char *text, size_t length) { return answer(call_function, number, text, length); }

/* ../build/snapshot.mjs calls this for each text, before `prepare`. */
EXPORT("keep-text") bool mr_keep(const char *name, const char *content) { return mr_keep_text(name, content); }

/* Starts the engine and evaluates the runtime, once, before ../build/snapshot.mjs saves the memory. `sources` is a JSON
   object with the modules by their names, and is freed. Returns an error message, or NULL. */
EXPORT("prepare") const char *mr_prepare(char *sources) {
  JSRuntime *runtime = JS_NewRuntime2(&mr_allocator, NULL);
  JS_SetMaxStackSize(runtime, STACK_BYTES_MAX);
  JSContext *context = JS_NewContext(runtime);
  main_context = context;

  JSValue natives = JS_NewObject(context);
  mr_add_native(context, natives, "request", request, 1);
  mr_add_native(context, natives, "inputText", input_text, 0);
  mr_add_native(context, natives, "readInput", read_input, 0);
  mr_add_codec(context, natives);
  mr_add_dates(context, natives);
  mr_add_encodings(context, natives);
  mr_add_jobs(context, natives);
  mr_add_texts(context, natives);
  mr_add_modules(context, natives, JS_ParseJSON(context, sources, strlen(sources), "sources"));
  free(sources);

  JSValue loading = JS_LoadModule(context, "", "millrace:sdk/runtime.js", JS_UNDEFINED);
  JSContext *job_context;
  while (JS_ExecutePendingJob(runtime, &job_context) > 0) continue;

  JSValue loaded = JS_PromiseResult(context, loading);
  if (JS_PromiseState(context, loading) != JS_PROMISE_FULFILLED) return JS_ToCString(context, loaded);
  build_function = JS_GetPropertyStr(context, loaded, "build");
  call_function = JS_GetPropertyStr(context, loaded, "call");

  JS_RunGC(runtime);
  JS_SetGCThreshold(runtime, FIRST_COLLECTION_BYTES);
  JS_SetInterruptHandler(runtime, mr_keep_recent_shapes, NULL);
  return NULL;
}
