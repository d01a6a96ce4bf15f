/* The functions that the runtime's JavaScript imports from "millrace:engine". ../runtime/engine.d.ts describes them. */
#pragma once

#include "codec.h"

/* The engine pads `arguments` with undefined, up to the length with which the function was added. */
#define MR_NATIVE(name) static JSValue name(JSContext *context, JSValueConst self, int count, JSValueConst *arguments)

static inline void mr_add_native(JSContext *context, JSValueConst natives, const char *name, JSCFunction *function, int length) {
  JS_SetPropertyStr(context, natives, name, JS_NewCFunction(context, function, name, length));
}

extern const JSMallocFunctions mr_allocator;

/* Also makes JSON.parse and JSON.stringify try the codec first. */
void mr_add_codec(JSContext *context, JSValueConst natives);
void mr_add_dates(JSContext *context, JSValueConst natives);
void mr_add_jobs(JSContext *context, JSValueConst natives);

/* Takes ownership of `sources`, which has the texts of the runtime's own modules by their names. */
void mr_add_modules(JSContext *context, JSValueConst natives, JSValue sources);
