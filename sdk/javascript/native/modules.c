/* Loads ES modules: first the runtime's own from a table, and then the application's through ../runtime/modules.js. */

#include "natives.h"

static JSValue engine_exports;
static JSValue own_sources;
static JSValue resolve_hook, read_hook;

/* Frees the source. */
static JSModuleDef *compile(JSContext *context, const char *name, JSValue source) {
  if (JS_IsException(source)) return NULL;

  size_t length;
  const char *text = JS_ToCStringLen(context, &length, source);
  JS_FreeValue(context, source);
  if (!text) return NULL;

  JSValue module = JS_Eval(context, text, length, name, JS_EVAL_TYPE_MODULE | JS_EVAL_FLAG_COMPILE_ONLY);
  JS_FreeCString(context, text);
  if (JS_IsException(module)) return NULL;

  /* The context keeps its modules alive. */
  JS_FreeValue(context, module);
  return JS_VALUE_GET_PTR(module);
}

static JSModuleDef *load_own(JSContext *context, const char *name, void *unused) {
  JSValue source = JS_GetPropertyStr(context, own_sources, name);
  if (JS_IsUndefined(source)) source = JS_ThrowReferenceError(context, "the runtime has no module %s", name);
  return compile(context, name, source);
}

static JSModuleDef *load_with_hook(JSContext *context, const char *name, void *unused) {
  JSValue argument = JS_NewString(context, name);
  if (JS_IsException(argument)) return NULL;

  JSValue source = JS_Call(context, read_hook, JS_UNDEFINED, 1, &argument);
  JS_FreeValue(context, argument);
  return compile(context, name, source);
}

static char *resolve_with_hook(JSContext *context, const char *importer, const char *specifier, void *unused) {
  JSValue arguments[] = {JS_NewString(context, specifier), JS_NewString(context, importer)};
  JSValue name = JS_HasException(context) ? JS_EXCEPTION : JS_Call(context, resolve_hook, JS_UNDEFINED, 2, arguments);
  JS_FreeValue(context, arguments[0]);
  JS_FreeValue(context, arguments[1]);
  if (JS_IsException(name)) return NULL;

  const char *text = JS_ToCString(context, name);
  char *owned = text ? js_strdup(context, text) : NULL;
  JS_FreeCString(context, text);
  JS_FreeValue(context, name);
  return owned;
}

/* The engine has loaded all of the runtime's modules before it evaluates the first. */
MR_NATIVE(set_module_hooks) {
  JS_FreeValue(context, own_sources);
  own_sources = JS_UNDEFINED;

  resolve_hook = JS_DupValue(context, arguments[0]);
  read_hook = JS_DupValue(context, arguments[1]);
  JS_SetModuleLoaderFunc(JS_GetRuntime(context), resolve_with_hook, load_with_hook, NULL);
  return JS_UNDEFINED;
}

static int export_natives(JSContext *context, JSModuleDef *module) {
  return JS_SetModuleExport(context, module, "default", engine_exports);
}

void mr_add_modules(JSContext *context, JSValueConst natives, JSValue sources) {
  mr_add_native(context, natives, "setModuleHooks", set_module_hooks, 2);
  engine_exports = JS_DupValue(context, natives);
  own_sources = sources;

  JS_AddModuleExport(context, JS_NewCModule(context, "millrace:engine", export_natives), "default");
  JS_SetModuleLoaderFunc(JS_GetRuntime(context), NULL, load_own, NULL);
}
