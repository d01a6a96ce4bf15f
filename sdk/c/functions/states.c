/* Named states. Each access is a request (sdk/services/src/states.rs). */
#include <stdlib.h>
#include <string.h>

#include "context.h"

char *(*mr_services)(mr_str request);

/* Sets of kinds of states. */
enum {
  MAPS = 1 << MR_MAP_STATE | 1 << MR_BROADCAST_STATE,
  LISTS = 1 << MR_LIST_STATE | 1 << MR_OPERATOR_STATE | 1 << MR_UNION_STATE,
  ALL_STATES = MAPS | LISTS
};

typedef enum { READS, WRITES } state_access;

int mr_find_state(const mr_function *function, const char *name) {
  for (int at = 0; at < function->state_count; at++) {
    if (!strcmp(function->states[at].name, name)) return at;
  }
  return -1;
}

/* Returns the position of a state, or fails if it cannot be used in this way. */
static int usable(const mr_context *context, const char *name, int kinds, state_access access) {
  int at = mr_find_state(context->function, name);
  if (at < 0) {
    mr_fail("the operator has no state '%s': declare it with mr_map_state, mr_list_state, mr_operator_state or mr_broadcast_state", name);
    return at;
  }
  mr_state_kind kind = context->function->states[at].kind;
  if (!(kinds & 1 << kind)) {
    mr_fail("state '%s' is a %s", name, kinds == MAPS ? "list, but is used as a map" : "map, but is used as a list");
  } else if (mr_is_keyed_state(kind) && !context->key) {
    mr_fail("state '%s' belongs to a key, and a broadcast record has none", name);
  } else if (kind == MR_BROADCAST_STATE && access == WRITES && !context->is_broadcast) {
    mr_fail("only a broadcast record may change state '%s': otherwise the subtasks would differ", name);
  }
  return at;
}

/* Sends a request with up to two operands. After a failure the answer is an empty list, so that loops end. */
static mr_value ask(mr_context *context, const char *name, int kinds, state_access access, const char *verb,
                    const mr_value *first, const mr_value *second) {
  static const mr_value nothing = {"[]", 2};
  int at = usable(context, name, kinds, access);
  if (mr_failure) return nothing;
  bool is_keyed = mr_is_keyed_state(context->function->states[at].kind);
  mr_value key = is_keyed ? context->key->handle : mr_null();
  const mr_value *operands[] = {&key, first, second, NULL};
  mr_buffer request = {0};
  mr_putf(&request, "{\"%s\":[", verb);
  mr_put_value(&request, mr_item(context->handles, (size_t)at));
  for (const mr_value **operand = operands; *operand; operand++) {
    mr_puts(&request, ",");
    mr_put_value(&request, **operand);
  }
  mr_puts(&request, "]}");
  char *json = mr_services((mr_str){request.data, request.length});
  free(request.data);
  if (!json) return nothing;
  held *answer = mr_checked(malloc(sizeof *answer));
  *answer = (held){context->answers, json};
  context->answers = answer;
  return (mr_value){json, strlen(json)};
}

void mr_free_answers(mr_context *context) {
  while (context->answers) {
    held *answer = context->answers;
    context->answers = answer->next;
    free(answer->json);
    free(answer);
  }
}

mr_value mr_entry(mr_context *context, const char *map, mr_value key) {
  return mr_item(ask(context, map, MAPS, READS, "get", &key, NULL), 0);
}

bool mr_has_entry(mr_context *context, const char *map, mr_value key) {
  return mr_length(ask(context, map, MAPS, READS, "get", &key, NULL)) > 0;
}

void mr_set_entry(mr_context *context, const char *map, mr_value key, mr_value value) {
  ask(context, map, MAPS, WRITES, "put", &key, &value);
}

void mr_remove_entry(mr_context *context, const char *map, mr_value key) {
  ask(context, map, MAPS, WRITES, "remove", &key, NULL);
}

mr_value mr_entries(mr_context *context, const char *map) { return ask(context, map, MAPS, READS, "entries", NULL, NULL); }

void mr_add_element(mr_context *context, const char *list, mr_value value) {
  ask(context, list, LISTS, WRITES, "add", &value, NULL);
}

mr_value mr_elements(mr_context *context, const char *list) { return ask(context, list, LISTS, READS, "elements", NULL, NULL); }

bool mr_is_empty(mr_context *context, const char *state) {
  return !mr_is_text(ask(context, state, ALL_STATES, READS, "isEmpty", NULL, NULL), "false");
}

void mr_clear(mr_context *context, const char *state) { ask(context, state, ALL_STATES, WRITES, "clear", NULL, NULL); }
