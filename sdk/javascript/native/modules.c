/* Loads ES modules: first the runtime's own from a table, and then the application's through ../runtime/modules.js. */

#include "natives.h"

static JSValue engine_exports;
static JSValue own_sources;
static JSValue resolve_hook, read_hook, prepare_hook;

/* Frees the source. */
static JSModuleDef *compile(JSContext *context, const char *name, JSValue source) {
  if (JS_IsException(source)) return NULL;

  size_t length;
  const char *text = JS_ToCStringLen(context, &length, source);
  JS_FreeValue(context, source);
  if (!text) return NULL;

  JSModuleDef *module = mr_compile_module(context, name, text, length);
  JS_FreeCString(context, text);
  return module;
}

static JSModuleDef *load_own(JSContext *context, const char *name, void *unused) {
  JSValue source = JS_GetPropertyStr(context, own_sources, name);
  if (JS_IsUndefined(source)) source = JS_ThrowReferenceError(context, "the runtime has no module %s", name);
  return compile(context, name, source);
}

/* Frees the arguments, any of which may be JS_EXCEPTION. */
static JSValue call_hook(JSContext *context, JSValueConst hook, int count, JSValue *arguments) {
  JSValue result = JS_HasException(context) ? JS_EXCEPTION : JS_Call(context, hook, JS_UNDEFINED, count, arguments);
  for (int at = 0; at < count; at++) JS_FreeValue(context, arguments[at]);
  return result;
}

static JSModuleDef *load_with_hook(JSContext *context, const char *name, void *unused) {
  JSValue source = call_hook(context, read_hook, 1, (JSValue[]){JS_NewString(context, name)});
  JSModuleDef *module = compile(context, name, source);
  if (!module) return NULL;

  JSValue arguments[] = {JS_GetImportMeta(context, module), JS_NewString(context, name)};
  JSValue namespace = call_hook(context, prepare_hook, 2, arguments);
  if (JS_IsException(namespace)) return NULL;

  if (JS_IsObject(namespace)) mr_set_namespace(module, namespace);
  return module;
}

static char *resolve_with_hook(JSContext *context, const char *importer, const char *specifier, void *unused) {
  JSValue names = mr_imported_names(context, importer, specifier);
  JSValue arguments[] = {JS_NewString(context, specifier), JS_NewString(context, importer), names};
  JSValue name = call_hook(context, resolve_hook, 3, arguments);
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
  prepare_hook = JS_DupValue(context, arguments[2]);
  JS_SetModuleLoaderFunc(JS_GetRuntime(context), resolve_with_hook, load_with_hook, NULL);
  return JS_UNDEFINED;
}

MR_NATIVE(import_now) {
  const char *name = JS_ToCString(context, arguments[0]);
  if (!name) return JS_EXCEPTION;

  JSValue result = mr_import_now(context, name);
  JS_FreeCString(context, name);
  return result;
}

MR_NATIVE(evaluate_script) {
  size_t length;
  const char *text = JS_ToCStringLen(context, &length, arguments[0]);
  const char *name = text ? JS_ToCString(context, arguments[1]) : NULL;

  JSValue result = name ? JS_Eval(context, text, length, name, JS_EVAL_TYPE_GLOBAL) : JS_EXCEPTION;
  JS_FreeCString(context, text);
  JS_FreeCString(context, name);
  return result;
}

MR_NATIVE(is_variable_read) {
  JSAtom name = JS_ValueToAtom(context, arguments[0]);
  if (name == JS_ATOM_NULL) return JS_EXCEPTION;

  bool is_read = mr_is_variable_read(context, name);
  JS_FreeAtom(context, name);
  return JS_NewBool(context, is_read);
}

static int export_natives(JSContext *context, JSModuleDef *module) {
  return JS_SetModuleExport(context, module, "default", engine_exports);
}

void mr_add_modules(JSContext *context, JSValueConst natives, JSValue sources) {
  mr_add_native(context, natives, "setModuleHooks", set_module_hooks, 3);
  mr_add_native(context, natives, "importNow", import_now, 1);
  mr_add_native(context, natives, "evaluateScript", evaluate_script, 2);
  mr_add_native(context, natives, "isVariableRead", is_variable_read, 1);
  engine_exports = JS_DupValue(context, natives);
  own_sources = sources;

  JS_AddModuleExport(context, JS_NewCModule(context, "millrace:engine", export_natives), "default");
  JS_SetModuleLoaderFunc(JS_GetRuntime(context), NULL, load_own, NULL);
}
