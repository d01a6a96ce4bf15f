/* Copies, freezes and thaws values, with the same results as ../exact.js and ../tags.js.

   A walk first makes a shallow copy, and then replaces the values in it. The program cannot reach that copy, so its values
   stay in place even if the SDK's fallback runs a getter. */

#include <math.h>

#include "codec.h"

/* Maximum number of objects in one state that also have references from elsewhere. */
#define SEEN_MAX 256

/* The parts of the tag of an object with undefined fields. */
enum { KIND, FIELDS, NAMES, HAS_PROTOTYPE, OBJECT_PARTS };

static JSAtom marker;
static JSValue object_kind;

void mr_start_copier(JSContext *context) {
  marker = JS_NewAtom(context, MR_MARKER);
  object_kind = JS_NewString(context, "object");
}

/* JSON lacks NaN, the infinities and -0. */
static inline bool is_json_scalar(JSValueConst value) {
  int tag = JS_VALUE_GET_NORM_TAG(value);
  if (tag != JS_TAG_FLOAT64) return JS_IsString(value) || tag == JS_TAG_INT || tag == JS_TAG_BOOL || tag == JS_TAG_NULL;

  double number = JS_VALUE_GET_FLOAT64(value);
  return isfinite(number) && (number != 0 || !signbit(number));
}

static inline bool is_plain(JSContext *context, JSValueConst value, mr_contents *contents) {
  return JS_IsObject(value) && mr_contents_of(context, value, contents);
}

static bool has_marker(const mr_contents *contents) {
  for (uint32_t at = 0; contents->fields && at < contents->count; at++) {
    if (contents->fields[at].name == marker) return true;
  }
  return false;
}

/* Stores a value, unless it is an exception. */
static bool replace(JSContext *context, JSValue *slot, JSValue value) {
  if (JS_IsException(value)) return false;

  JSValue old = *slot;
  *slot = value;
  JS_FreeValue(context, old);
  return true;
}

static JSValue discard(JSContext *context, JSValue unfinished) {
  JS_FreeValue(context, unfinished);
  return JS_EXCEPTION;
}

JSValue mr_clone(JSContext *context, JSValueConst frozen) {
  mr_contents contents;
  if (!is_plain(context, frozen, &contents)) return JS_DupValue(context, frozen);

  JSValue *values;
  uint32_t count = 0;
  JSValue copy = mr_shallow_copy(context, frozen, &values, &count);
  for (uint32_t at = 0; at < count; at++) {
    if (!JS_IsObject(values[at])) continue;
    if (!replace(context, &values[at], mr_clone(context, values[at]))) return discard(context, copy);
  }
  return copy;
}

typedef struct {
  int64_t values_left;
  uint32_t seen_count;
  void *seen[SEEN_MAX];
} tree_walk;

static bool is_first_visit(tree_walk *walk, JSValueConst object) {
  for (uint32_t at = 0; at < walk->seen_count; at++) {
    if (walk->seen[at] == JS_VALUE_GET_PTR(object)) return false;
  }
  if (walk->seen_count == SEEN_MAX) return false;

  walk->seen[walk->seen_count++] = JS_VALUE_GET_PTR(object);
  return true;
}

/* Returns whether an object needs no tag anywhere, and contains no object twice. */
static bool is_json_tree(JSContext *context, JSValueConst value, tree_walk *walk, int depth) {
  mr_contents contents;
  if (depth == MR_DEPTH_MAX || !is_plain(context, value, &contents) || has_marker(&contents)) return false;
  if (!contents.has_one_owner && !is_first_visit(walk, value)) return false;

  for (uint32_t at = 0; at < contents.count; at++) {
    if (contents.fields && contents.fields[at].name == JS_ATOM_NULL) continue;
    if (--walk->values_left < 0) return false;
    if (!is_json_scalar(contents.values[at]) && !is_json_tree(context, contents.values[at], walk, depth + 1)) return false;
  }
  return true;
}

JSValue mr_copy_plain(JSContext *context, JSValueConst value, int64_t values_max) {
  if (is_json_scalar(value)) return JS_DupValue(context, value);

  tree_walk walk;
  walk.values_left = values_max - 1;
  walk.seen_count = 0;
  if (mr_inherits_to_json(context) || !is_json_tree(context, value, &walk, 0)) return JS_UNDEFINED;
  return mr_clone(context, value);
}

/* Returns the tag for an object whose fields are frozen or undefined. */
static JSValue new_object_tag(JSContext *context, JSValueConst object) {
  JSPropertyEnum *names;
  uint32_t count;
  if (JS_GetOwnPropertyNames(context, &names, &count, object, JS_GPN_STRING_MASK) < 0) return JS_EXCEPTION;

  JSValue parts[OBJECT_PARTS] = {JS_DupValue(context, object_kind), JS_NewObject(context), JS_NewArray(context), JS_TRUE};
  for (uint32_t at = 0; at < count && !JS_HasException(context); at++) {
    JSValue field = JS_GetProperty(context, object, names[at].atom);
    if (!JS_IsUndefined(field)) JS_DefinePropertyValue(context, parts[FIELDS], names[at].atom, field, JS_PROP_C_W_E);
    JS_SetPropertyUint32(context, parts[NAMES], at, JS_AtomToString(context, names[at].atom));
  }
  JS_FreePropertyEnum(context, names, count);

  JSValue list = JS_NewArrayFrom(context, OBJECT_PARTS, parts);
  if (JS_HasException(context)) return discard(context, list);
  return mr_new_object(context, 1, &marker, &list);
}

static JSValue freeze(JSContext *context, JSValueConst value, JSValueConst freeze_other, int depth) {
  mr_contents contents;
  if (depth == MR_DEPTH_MAX || !is_plain(context, value, &contents) || has_marker(&contents)) {
    JSValueConst arguments[] = {value, JS_NewInt32(context, depth)};
    return JS_Call(context, freeze_other, JS_UNDEFINED, 2, arguments);
  }

  JSValue *values;
  uint32_t count = 0;
  JSValue copy = mr_shallow_copy(context, value, &values, &count);
  bool has_undefined_field = false;
  for (uint32_t at = 0; at < count; at++) {
    if (is_json_scalar(values[at])) continue;

    if (contents.fields && JS_IsUndefined(values[at])) {
      has_undefined_field = true;
    } else if (!replace(context, &values[at], freeze(context, values[at], freeze_other, depth + 1))) {
      return discard(context, copy);
    }
  }

  if (has_undefined_field && !replace(context, &copy, new_object_tag(context, copy))) return discard(context, copy);
  return copy;
}

JSValue mr_freeze(JSContext *context, JSValueConst value, JSValueConst freeze_other) {
  return is_json_scalar(value) ? JS_DupValue(context, value) : freeze(context, value, freeze_other, 0);
}

/* Reverses new_object_tag, but leaves the fields frozen. Returns JS_UNDEFINED for the parts of any other tag. */
static JSValue read_object_tag(JSContext *context, JSValueConst list) {
  mr_contents parts, fields, names;
  if (!is_plain(context, list, &parts) || parts.count != OBJECT_PARTS) return JS_UNDEFINED;
  if (!JS_IsStrictEqual(context, parts.values[KIND], object_kind)) return JS_UNDEFINED;
  if (!JS_IsStrictEqual(context, parts.values[HAS_PROTOTYPE], JS_TRUE)) return JS_UNDEFINED;
  if (!is_plain(context, parts.values[FIELDS], &fields) || has_marker(&fields)) return JS_UNDEFINED;
  if (!is_plain(context, parts.values[NAMES], &names)) return JS_UNDEFINED;

  JSValue object = JS_NewObject(context);
  for (uint32_t at = 0; at < names.count && !JS_HasException(context); at++) {
    JSAtom name = JS_ValueToAtom(context, names.values[at]);
    if (name == JS_ATOM_NULL) break;

    JSPropertyDescriptor field = {.value = JS_UNDEFINED};
    JS_GetOwnProperty(context, &field, parts.values[FIELDS], name);
    JS_DefinePropertyValue(context, object, name, field.value, JS_PROP_C_W_E);
    JS_FreeAtom(context, name);
  }
  return JS_HasException(context) ? discard(context, object) : object;
}

JSValue mr_thaw(JSContext *context, JSValueConst frozen, JSValueConst read_tag, JSValueConst shared) {
  mr_contents contents;
  if (!is_plain(context, frozen, &contents)) return JS_DupValue(context, frozen);

  bool is_tag = contents.count == 1 && has_marker(&contents);
  JSValue result = is_tag ? read_object_tag(context, contents.values[0]) : JS_DupValue(context, frozen);
  if (JS_IsUndefined(result)) {
    JSValueConst arguments[] = {contents.values[0], shared};
    return JS_Call(context, read_tag, JS_UNDEFINED, 2, arguments);
  }
  if (is_tag && !is_plain(context, result, &contents)) return result;

  /* The program cannot reach a frozen value either. */
  JSValue *values = (JSValue *)contents.values;
  for (uint32_t at = 0; at < contents.count; at++) {
    if (!JS_IsObject(values[at])) continue;
    if (!replace(context, &values[at], mr_thaw(context, values[at], read_tag, shared))) return discard(context, result);
  }
  return result;
}
