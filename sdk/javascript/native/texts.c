/* Keeps named texts in the snapshot, outside the engine's heap. Nothing writes to their pages, so all instances share them. */

#include "texts.h"

#define TEXTS_MAX 256
#define NAME_BYTES_MAX 56

typedef struct {
  char name[NAME_BYTES_MAX];
  const char *content;
  size_t length;
} named_text;

static named_text texts[TEXTS_MAX];
static size_t text_count;

bool mr_keep_text(const char *name, const char *content) {
  if (text_count == TEXTS_MAX || strlen(name) >= NAME_BYTES_MAX) return false;

  named_text *added = &texts[text_count++];
  strcpy(added->name, name);
  added->content = content;
  added->length = strlen(content);
  return true;
}

/* Throws and returns NULL if there is no such text. */
static const named_text *find(JSContext *context, JSValueConst name) {
  const char *wanted = JS_ToCString(context, name);
  if (!wanted) return NULL;

  const named_text *found = NULL;
  for (size_t at = 0; at < text_count && !found; at++) {
    if (strcmp(texts[at].name, wanted) == 0) found = &texts[at];
  }
  if (!found) JS_ThrowReferenceError(context, "the runtime has no text %s", wanted);

  JS_FreeCString(context, wanted);
  return found;
}

MR_NATIVE(text) {
  const named_text *found = find(context, arguments[0]);
  return found ? JS_NewStringLen(context, found->content, found->length) : JS_EXCEPTION;
}

MR_NATIVE(evaluate_text) {
  const named_text *found = find(context, arguments[0]);
  if (!found) return JS_EXCEPTION;
  return JS_Eval(context, found->content, found->length, found->name, JS_EVAL_TYPE_GLOBAL);
}

void mr_add_texts(JSContext *context, JSValueConst natives) {
  mr_add_native(context, natives, "text", text, 1);
  mr_add_native(context, natives, "evaluateText", evaluate_text, 1);
}
