/* Compiles the unmodified engine together with the functions of engine.h, which need its private types. */

/* Under WASI, this only selects a `switch` for the interpreter's loop. WebAssembly has no computed goto. */
#ifdef __wasi__
#define EMSCRIPTEN
#endif

/* A call takes the same room on the host's stack whatever its number of variables. With a minimum size it nearly always does
   so in linear memory too, which lets component.c limit the depth of recursion. */
#include <alloca.h>
#undef alloca
#define alloca(size) __builtin_alloca((size) < 512 ? 512 : (size))

/* See regexp.c. */
#define lre_compile mr_compile_regexp

#include "quickjs.c"

#include "buffer.h"
#include "engine.h"

_Static_assert(sizeof(JSProperty) == sizeof(JSValue), "data properties are read as an array of values");
_Static_assert(sizeof(JSShapeProperty) == sizeof(mr_field) && offsetof(JSShapeProperty, atom) == offsetof(mr_field, name),
               "mr_field mirrors JSShapeProperty");

enum {
  KEPT_SHAPE_BITS = 10,  /* At most 1,024 shapes are kept alive. */
  KEPT_FIELDS_MAX = 24,  /* An object with more fields is probably a dictionary. */
  RECENT_OBJECTS = 12,   /* Each interrupt samples one of these. */
};

static JSObject *prototype_of(JSContext *context, JSClassID class_id) {
  return JS_VALUE_GET_OBJ(context->class_proto[class_id]);
}

static bool array_contents(JSContext *context, JSObject *array, mr_contents *contents) {
  JSShape *shape = array->shape;
  if (!array->fast_array || shape->prop_count != 1 || shape->proto != prototype_of(context, JS_CLASS_ARRAY)) return false;

  JSValue length = array->prop[0].u.value;
  contents->count = array->u.array.count;
  contents->values = array->u.array.u.values;
  contents->fields = NULL;
  return JS_VALUE_GET_TAG(length) == JS_TAG_INT && JS_VALUE_GET_INT(length) == contents->count;
}

static bool object_contents(JSContext *context, JSObject *object, mr_contents *contents) {
  JSShape *shape = object->shape;
  if (shape->proto != prototype_of(context, JS_CLASS_OBJECT)) return false;

  JSShapeProperty *properties = get_shape_prop(shape);
  for (int at = 0; at < shape->prop_count; at++) {
    JSAtom atom = properties[at].atom;
    if (atom == JS_ATOM_NULL) continue;
    if (properties[at].flags != JS_PROP_C_W_E) return false;

    if (__JS_AtomIsTaggedInt(atom)) {
      contents->has_index = true;
      continue;
    }

    JSString *name = context->rt->atom_array[atom];
    if (name->atom_type != JS_ATOM_TYPE_STRING) return false;

    /* The indices from 2^31 on are stored as strings, which have ten digits. */
    uint32_t index;
    if (name->len == 10 && JS_AtomIsArrayIndex(context, &index, atom)) contents->has_index = true;
  }

  contents->count = shape->prop_count;
  contents->values = (const JSValue *)object->prop;
  contents->fields = (const mr_field *)properties;
  return true;
}

bool mr_contents_of(JSContext *context, JSValueConst value, mr_contents *contents) {
  JSObject *object = JS_VALUE_GET_OBJ(value);
  if (!object->extensible) return false;

  contents->has_index = false;
  contents->has_one_owner = JS_REF_COUNT(object) == 1;
  if (object->class_id == JS_CLASS_OBJECT) return object_contents(context, object, contents);
  return object->class_id == JS_CLASS_ARRAY && array_contents(context, object, contents);
}

bool mr_inherits_to_json(JSContext *context) {
  return find_own_property1(prototype_of(context, JS_CLASS_OBJECT), JS_ATOM_toJSON) ||
         find_own_property1(prototype_of(context, JS_CLASS_ARRAY), JS_ATOM_toJSON);
}

mr_characters mr_characters_of(JSValueConst value) {
  JSString *string = JS_VALUE_GET_STRING(value);
  return (mr_characters){strv(string), string->len, string->is_wide_char};
}

JSValue mr_new_ascii_string(JSContext *context, const char *text, size_t length) {
  if (length == 0 || length > JS_STRING_LEN_MAX) return JS_NewStringLen(context, text, length);
  return js_new_string8_len(context, text, length);
}

/* Returns the shape of a plain object with these names, if the engine has one. */
static JSShape *find_shape(JSContext *context, uint32_t count, const JSAtom *names) {
  JSObject *prototype = prototype_of(context, JS_CLASS_OBJECT);
  uint32_t hash = shape_initial_hash(prototype);
  for (uint32_t at = 0; at < count; at++) hash = shape_hash(shape_hash(hash, names[at]), JS_PROP_C_W_E);

  JSShape *shape = context->rt->shape_hash[get_shape_hash(hash, context->rt->shape_hash_bits)];
  for (; shape; shape = shape->shape_hash_next) {
    if (shape->hash != hash || shape->proto != prototype || shape->prop_count != count) continue;

    JSShapeProperty *properties = get_shape_prop(shape);
    uint32_t equal = 0;
    while (equal < count && properties[equal].atom == names[equal] && properties[equal].flags == JS_PROP_C_W_E) equal++;
    if (equal == count) return shape;
  }
  return NULL;
}

/* Takes ownership of the value. After a failure, the object is JS_EXCEPTION. */
static void add_field(JSContext *context, JSValue *object, JSAtom name, JSValue value) {
  if (JS_IsException(*object)) {
    JS_FreeValue(context, value);
  } else if (JS_DefinePropertyValue(context, *object, name, value, JS_PROP_C_W_E) < 0) {
    JS_FreeValue(context, *object);
    *object = JS_EXCEPTION;
  }
}

JSValue mr_new_object(JSContext *context, uint32_t count, const JSAtom *names, JSValue *values) {
  JSShape *shape = find_shape(context, count, names);
  if (shape) return JS_NewObjectFromShape(context, js_dup_shape(shape), JS_CLASS_OBJECT, (JSProperty *)values);

  JSValue object = JS_NewObject(context);
  for (uint32_t at = 0; at < count; at++) add_field(context, &object, names[at], values[at]);
  return object;
}

static JSValue copy_fields(JSContext *context, JSObject *object) {
  JSShape *shape = object->shape;
  if (shape->is_hashed) {
    for (int at = 0; at < shape->prop_count; at++) js_dup(object->prop[at].u.value);
    return JS_NewObjectFromShape(context, js_dup_shape(shape), JS_CLASS_OBJECT, object->prop);
  }

  /* The engine changes a shape that is not hashed in place, so it cannot be shared. */
  JSValue copy = JS_NewObject(context);
  for (int at = 0; at < shape->prop_count; at++) {
    JSAtom name = get_shape_prop(shape)[at].atom;
    if (name != JS_ATOM_NULL) add_field(context, &copy, name, js_dup(object->prop[at].u.value));
  }
  return copy;
}

JSValue mr_shallow_copy(JSContext *context, JSValueConst value, JSValue **values, uint32_t *count) {
  JSObject *object = JS_VALUE_GET_OBJ(value);
  bool is_array = object->class_id == JS_CLASS_ARRAY;

  JSValue result;
  if (is_array) {
    for (uint32_t at = 0; at < object->u.array.count; at++) js_dup(object->u.array.u.values[at]);
    result = JS_NewArrayFrom(context, object->u.array.count, object->u.array.u.values);
  } else {
    result = copy_fields(context, object);
  }
  if (JS_IsException(result)) return result;

  JSObject *copy = JS_VALUE_GET_OBJ(result);
  *values = is_array ? copy->u.array.u.values : (JSValue *)copy->prop;
  *count = is_array ? copy->u.array.count : copy->shape->prop_count;
  return result;
}

/* The engine builds an object field by field, and reuses a shape only while another object has it. No object keeps the
   intermediate shapes, so it would copy and rehash them for every record. This table keeps them alive. */
static JSShape *kept_shapes[1 << KEPT_SHAPE_BITS];

static JSShape **slot_of(JSShape *shape) { return &kept_shapes[get_shape_hash(shape->hash, KEPT_SHAPE_BITS)]; }

static void keep_shape(JSContext *context, JSValueConst object) {
  if (JS_IsException(object)) return;

  JSShape *shape = js_dup_shape(JS_VALUE_GET_OBJ(object)->shape);
  JSShape *evicted = *slot_of(shape);
  *slot_of(shape) = shape;
  js_free_shape_null(context->rt, evicted);
}

/* Keeps each shape that an object passes through until it has this one. */
static void keep_steps_to(JSContext *context, JSShape *shape) {
  js_dup_shape(shape);
  JSValue object = JS_NewObjectProto(context, JS_MKPTR(JS_TAG_OBJECT, shape->proto));
  keep_shape(context, object);

  for (int at = 0; at < shape->prop_count; at++) {
    add_field(context, &object, get_shape_prop(shape)[at].atom, JS_UNDEFINED);
    keep_shape(context, object);
  }

  /* A lack of memory is the program's to find. */
  JS_FreeValue(context, JS_IsException(object) ? JS_GetException(context) : object);
  js_free_shape(context->rt, shape);
}

int mr_keep_recent_shapes(JSContext *context, void *unused) {
  /* Varies, so that each kind of object has its turn. */
  static unsigned turn;
  unsigned skipped = turn++ % RECENT_OBJECTS;

  struct list_head *link;
  list_for_each_prev(link, &context->rt->gc_obj_list) {
    JSObject *object = (JSObject *)list_entry(link, JSGCObjectHeader, link);
    if (js_rc(object)->gc_obj_type != JS_GC_OBJ_TYPE_JS_OBJECT || skipped-- > 0) continue;

    JSShape *shape = object->shape;
    bool is_record = object->class_id == JS_CLASS_OBJECT && shape->prop_count <= KEPT_FIELDS_MAX;
    if (is_record && shape->is_hashed && shape->proto) keep_steps_to(context, shape);
    break;
  }
  return 0;
}

JSModuleDef *mr_compile_module(JSContext *context, const char *name, const char *text, size_t length) {
  struct list_head *last_before = context->loaded_modules.prev;
  JSValue compiled = JS_Eval(context, text, length, name, JS_EVAL_TYPE_MODULE | JS_EVAL_FLAG_COMPILE_ONLY);
  if (!JS_IsException(compiled)) {
    /* The context keeps its modules alive. */
    JS_FreeValue(context, compiled);
    return JS_VALUE_GET_PTR(compiled);
  }

  /* The engine has freed the module, but not those that it imports. In a cycle, they still point to it. */
  for (struct list_head *link = last_before->next; link != &context->loaded_modules;) {
    JSModuleDef *module = list_entry(link, JSModuleDef, link);
    link = link->next;
    if (module->status == JS_MODULE_STATUS_UNLINKED) js_free_module_def(context, module);
  }
  return NULL;
}

/* Returns the index of an import that is not resolved yet, or -1. */
static int find_open_request(JSModuleDef *module, JSAtom specifier) {
  for (int at = 0; module && at < module->req_module_entries_count; at++) {
    JSReqModuleEntry *request = &module->req_module_entries[at];
    if (request->module_name == specifier && !request->module) return at;
  }
  return -1;
}

JSValue mr_imported_names(JSContext *context, const char *importer, const char *specifier) {
  JSAtom importer_atom = JS_NewAtom(context, importer);
  JSAtom specifier_atom = JS_NewAtom(context, specifier);
  JSModuleDef *module = js_find_loaded_module_by_name(context, importer_atom);
  int request = find_open_request(module, specifier_atom);
  JS_FreeAtom(context, importer_atom);
  JS_FreeAtom(context, specifier_atom);
  if (request < 0) return JS_UNDEFINED;

  mr_buffer atoms = {0};
  for (int at = 0; at < module->import_entries_count; at++) {
    JSImportEntry *entry = &module->import_entries[at];
    if (entry->req_module_idx == request) mr_append(&atoms, &entry->import_name, sizeof(JSAtom));
  }
  for (int at = 0; at < module->export_entries_count; at++) {
    JSExportEntry *entry = &module->export_entries[at];
    bool is_passed_on = entry->export_type == JS_EXPORT_TYPE_INDIRECT && entry->u.req_module_idx == request;
    if (is_passed_on) mr_append(&atoms, &entry->local_name, sizeof(JSAtom));
  }
  for (int at = 0; at < module->star_export_entries_count; at++) {
    JSAtom all = JS_ATOM_empty_string;
    if (module->star_export_entries[at].req_module_idx == request) mr_append(&atoms, &all, sizeof all);
  }

  JSValue names = JS_NewArray(context);
  for (uint32_t at = 0; at < atoms.length / sizeof(JSAtom) && !JS_IsException(names); at++) {
    JS_SetPropertyUint32(context, names, at, JS_AtomToString(context, ((JSAtom *)atoms.data)[at]));
  }
  free(atoms.data);
  return names;
}

void mr_set_namespace(JSModuleDef *module, JSValue object) { module->module_ns = object; }

/* Returns whether a module or one of its imports is being compiled or evaluated. `seen` is a list of pointers to modules. */
static bool is_in_progress(JSModuleDef *module, mr_buffer *seen) {
  if (!module || module->status == JS_MODULE_STATUS_EVALUATING) return true;
  if (module->status > JS_MODULE_STATUS_EVALUATING) return false;

  for (size_t at = 0; at < seen->length / sizeof module; at++) {
    if (((JSModuleDef **)seen->data)[at] == module) return false;
  }
  mr_append(seen, &module, sizeof module);

  for (int at = 0; at < module->req_module_entries_count; at++) {
    if (is_in_progress(module->req_module_entries[at].module, seen)) return true;
  }
  return false;
}

JSValue mr_import_now(JSContext *context, const char *name) {
  JSModuleDef *module = js_host_resolve_imported_module(context, "millrace:engine", name, JS_UNDEFINED);
  if (!module) return JS_EXCEPTION;

  mr_buffer seen = {0};
  bool is_cycle = is_in_progress(module, &seen);
  free(seen.data);
  if (is_cycle) return JS_UNDEFINED;

  JSValue promise = JS_EvalFunction(context, JS_NewModuleValue(context, module));
  if (JS_IsException(promise)) return promise;

  JSValue outcome = JS_UNDEFINED;
  JSPromiseStateEnum state = JS_PromiseState(context, promise);
  if (state == JS_PROMISE_FULFILLED) {
    outcome = JS_GetModuleNamespace(context, module);
  } else if (state == JS_PROMISE_REJECTED) {
    JS_PromiseMarkAsHandled(context, promise);
    outcome = JS_Throw(context, JS_PromiseResult(context, promise));
  }
  JS_FreeValue(context, promise);
  return outcome;
}

bool mr_is_variable_read(JSContext *context, JSAtom name) {
  JSStackFrame *getter = context->rt->current_stack_frame->prev_frame;
  JSStackFrame *reader = getter ? getter->prev_frame : NULL;
  JSFunctionBytecode *code = reader ? JS_GetFunctionBytecode(reader->cur_func) : NULL;

  /* The frame points behind the instruction, which is an opcode and the variable's name. */
  int instruction_bytes = 1 + sizeof name;
  if (!code || reader->cur_pc - code->byte_code_buf < instruction_bytes) return false;

  const uint8_t *instruction = reader->cur_pc - instruction_bytes;
  return instruction[0] == OP_get_var && get_u32(instruction + 1) == name;
}
