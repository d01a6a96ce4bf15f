/* The fast access to values that QuickJS's public interface lacks. Only engine.c depends on the engine's internals. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

#include "quickjs.h"

/* An entry of a shape, which is the list of property names that similar objects share. */
typedef struct {
  uint32_t internal;
  JSAtom name; /* JS_ATOM_NULL if the property was deleted. */
} mr_field;

/* The contents of a plain object or array. They are valid until JavaScript code runs. */
typedef struct {
  uint32_t count;
  const JSValue *values;
  const mr_field *fields; /* NULL for an array. */
  bool has_index;         /* Whether a name is an array index. JavaScript lists those first. */
  bool has_one_owner;     /* Whether there is only one reference to the object. */
} mr_contents;

/* The characters of a string: Latin-1, or UTF-16 if `is_wide`. */
typedef struct {
  const void *data;
  uint32_t length;
  bool is_wide;
} mr_characters;

/* Returns whether an object is plain: an extensible Object with only ordinary data properties, or such an Array without
   holes or named properties. */
bool mr_contents_of(JSContext *context, JSValueConst object, mr_contents *contents);

/* Returns whether a program has given all objects or all arrays a `toJSON`. */
bool mr_inherits_to_json(JSContext *context);

/* The string must have JS_TAG_STRING. JS_ToString turns a rope into such a string. */
mr_characters mr_characters_of(JSValueConst string);

JSValue mr_new_ascii_string(JSContext *context, const char *text, size_t length);

/* Takes ownership of the values. Of equal names, the last one wins. */
JSValue mr_new_object(JSContext *context, uint32_t count, const JSAtom *names, JSValue *values);

/* Copies a plain object or array, but not the objects in it. `values` receives those of the copy, which the caller may replace. */
JSValue mr_shallow_copy(JSContext *context, JSValueConst object, JSValue **values, uint32_t *count);

/* An interrupt handler that makes the program's object literals and constructors faster. */
int mr_keep_recent_shapes(JSContext *context, void *unused);

/* Like JS_Eval for a module that is only compiled, together with those that it imports. The text is followed by a NUL. */
JSModuleDef *mr_compile_module(JSContext *context, const char *name, const char *text, size_t length);

/* While a module is compiled, returns an array of the names that it imports from a specifier: "*" for the namespace object, and
   "" for `export *`. Returns JS_UNDEFINED at other times, which means that the importer has called `import()`. */
JSValue mr_imported_names(JSContext *context, const char *importer, const char *specifier);

/* Takes ownership of an object, which `import *` and `import()` then return for a module that has just been compiled. */
void mr_set_namespace(JSModuleDef *module, JSValue object);

/* Evaluates a module, and returns its exports. Returns JS_UNDEFINED if it would have to wait: for a top-level `await`, or for a
   module that is itself waiting for this call. */
JSValue mr_import_now(JSContext *context, const char *name);

/* Returns whether the running getter was called for a global variable, and not for `typeof` or a property of `globalThis`. */
bool mr_is_variable_read(JSContext *context, JSAtom name);
