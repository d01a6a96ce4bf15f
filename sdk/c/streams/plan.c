/* The plan: its steps, their functions and their states. */
#include <stdlib.h>
#include <string.h>

#include "plan.h"

typedef struct {
  /* `{"kind":{` and the members so far. It stays open, because states are declared later. */
  mr_buffer does;
  const char *uid, *name;
  int parallelism;
  /* -1 if the step has none. */
  int function, open, check;
  const char *kind;
} step;

/* How records reach a reader. Its step takes the reader's settings, so each reader gets a copy. */
typedef struct {
  const char *kind;
  mr_buffer members;
} route;

/* Grows a list by one and returns the new item. */
#define GROW(list, count) ((list) = mr_checked(realloc((list), (size_t)((count) + 1) * sizeof *(list))), &(list)[(count)++])

static step *steps;
static int step_count;
/* A stream whose step is -1 - n stands for route n. */
static route *routes;
static int route_count;
static mr_function *functions;
static int function_count;
static mr_buffer operators;
static const char *application_name;

int mr_register(mr_function function) {
  *GROW(functions, function_count) = function;
  return function_count - 1;
}

const mr_function *mr_registered(int number) { return number >= 0 && number < function_count ? &functions[number] : NULL; }

static void free_functions(void) {
  for (int at = 0; at < function_count; at++) {
    for (int state = 0; state < functions[at].state_count; state++) free(functions[at].states[state].name);
    free(functions[at].states);
    if (functions[at].custom) free(functions[at].custom->settings);
    free(functions[at].custom);
  }
  function_count = 0;
}

mr_buffer *mr_begin_step(const char *kind) {
  step *made = GROW(steps, step_count);
  *made = (step){.function = -1, .open = -1, .check = -1, .kind = kind};
  mr_putf(&made->does, "{\"%s\":{", kind);
  return &made->does;
}

mr_stream mr_route(const char *kind, mr_buffer members) {
  *GROW(routes, route_count) = (route){kind, members};
  return (mr_stream){-route_count};
}

int mr_input(mr_stream records) {
  if (records.step >= 0) return records.step;
  const route *taken = &routes[-1 - records.step];
  mr_put(mr_begin_step(taken->kind), taken->members.data, taken->members.length);
  return step_count - 1;
}

mr_buffer *mr_begin_after(const char *kind, mr_stream records) {
  int input = mr_input(records);
  mr_buffer *out = mr_begin_step(kind);
  mr_putf(out, "\"of\":%d", input);
  return out;
}

void mr_put_keyed(mr_buffer *out, const char *name, mr_keyed_stream records) {
  mr_putf(out, "\"%s\":{\"of\":%d", name, records.step);
  if (records.function >= 0) mr_putf(out, ",\"by\":%d", records.function);
  if (records.function == MR_ALL_KEYS) mr_puts(out, ",\"all\":true");
  mr_puts(out, "}");
}

mr_buffer *mr_begin_keyed(const char *kind, mr_keyed_stream records) {
  mr_buffer *out = mr_begin_step(kind);
  mr_put_keyed(out, "of", records);
  return out;
}

mr_buffer *mr_begin_both(const char *kind, mr_keyed_stream first, mr_keyed_stream second) {
  if (first.function == MR_ALL_KEYS || second.function == MR_ALL_KEYS) {
    mr_fail("two streams cannot be combined after mr_all_keys: use mr_key_by with a constant key");
  }
  mr_buffer *out = mr_begin_keyed(kind, first);
  mr_puts(out, ",");
  mr_put_keyed(out, "with", second);
  return out;
}

mr_stream mr_last_step(void) { return (mr_stream){step_count - 1}; }

mr_stream mr_end_with(mr_function function) {
  step *last = &steps[step_count - 1];
  last->function = mr_register(function);
  mr_putf(&last->does, ",\"function\":%d", last->function);
  return mr_last_step();
}

void mr_put_member(mr_buffer *out, const char *name, const char *text) {
  mr_putf(out, ",\"%s\":", name);
  if (text) mr_put_string(out, mr_str_of(text));
  else mr_puts(out, "null");
}

const char *mr_records_name(mr_records records) {
  static const char *const names[] = {"text", "json", "csv", "msgpack", "bytes"};
  return names[records];
}

void mr_application_name(const char *name) { application_name = name; }

/* Returns the step whose settings a function changes. */
static step *step_of(mr_stream operator_) {
  static step ignored;
  if (operator_.step >= 0) return &steps[operator_.step];
  mr_fail("mr_by_key and mr_partition_custom have no settings: give them to the operator before or after");
  ignored = (step){.function = -1, .kind = ""};
  return &ignored;
}

mr_stream mr_uid(mr_stream operator_, const char *uid) { return step_of(operator_)->uid = uid, operator_; }
mr_stream mr_name(mr_stream operator_, const char *name) { return step_of(operator_)->name = name, operator_; }
mr_stream mr_parallelism(mr_stream operator_, int parallelism) { return step_of(operator_)->parallelism = parallelism, operator_; }

/* Returns whether a step is of one of these kinds, which have a space before and after each. */
static bool is_among(const step *asked, const char *kinds) { return strstr(kinds, mr_c_string(mr_as_str(mr_format(" %s ", asked->kind)))); }

mr_stream mr_open(mr_stream operator_, mr_open_function function) {
  step *opened = step_of(operator_);
  if (!function || opened->open >= 0 || is_among(opened, " union partition side input ")) {
    mr_fail("mr_open needs a function, and can be called once per operator, but not on a union, side output or partitioning");
  }
  opened->open = mr_register((mr_function){.kind = MR_CALL_OPEN, .is = {.open = function}});
  return operator_;
}

mr_stream mr_on_end(mr_stream operator_, mr_end_function function) {
  const step *ending = step_of(operator_);
  if (!function || !is_among(ending, " processKeyed coProcess ") || functions[ending->function].on_end) {
    mr_fail("mr_on_end needs a function, and can be called once on the result of mr_process_keyed, mr_process_with_states or "
            "an mr_connect function");
    return operator_;
  }
  functions[ending->function].on_end = function;
  return operator_;
}

mr_stream mr_check_state(mr_stream operator_, mr_check_function function) {
  step *checked = step_of(operator_);
  if (!function || checked->check >= 0 || !is_among(checked, " fold processKeyed coProcess window coGroup intervalJoin ")) {
    mr_fail("mr_check_state needs a function, and can be called once per keyed or stateful operator");
  }
  checked->check = mr_register((mr_function){.kind = MR_CALL_CHECK, .is = {.check = function}});
  return operator_;
}

static mr_stream declare(mr_stream operator_, const char *name, mr_state_kind kind, int64_t ttl_ms) {
  int number = step_of(operator_)->function;
  mr_function *function = number < 0 ? NULL : &functions[number];
  if (!function || (function->kind != MR_CALL_KEYED && function->kind != MR_CALL_CONNECTED)) {
    mr_fail("state '%s' is declared for an operator that cannot have any: use mr_process_keyed, mr_process_with_states or a "
            "connected stream", name);
  } else if (kind == MR_BROADCAST_STATE && !function->has_broadcast) {
    mr_fail("broadcast state '%s' needs mr_connect_broadcast or mr_connect_keyed_broadcast", name);
  } else if (mr_is_keyed_state(kind) && function->kind != MR_CALL_KEYED) {
    mr_fail("state '%s' needs records with keys: use mr_process_keyed, mr_connect_keyed or mr_connect_keyed_broadcast", name);
  } else if (function->kind == MR_CALL_KEYED && !strcmp(name, "state")) {
    mr_fail("the name 'state' is reserved for mr_set_state: choose another");
  } else if (mr_find_state(function, name) >= 0) {
    mr_fail("state '%s' is declared twice for one operator", name);
  } else {
    /* The name is needed after the builder's memory is gone. */
    char *copy = strcpy(mr_checked(malloc(strlen(name) + 1)), name);
    *GROW(function->states, function->state_count) = (mr_named_state){copy, kind, ttl_ms};
  }
  return operator_;
}

mr_stream mr_map_state(mr_stream operator_, const char *name, int64_t ttl_ms) {
  return declare(operator_, name, MR_MAP_STATE, ttl_ms);
}

mr_stream mr_list_state(mr_stream operator_, const char *name, int64_t ttl_ms) {
  return declare(operator_, name, MR_LIST_STATE, ttl_ms);
}

mr_stream mr_broadcast_state(mr_stream operator_, const char *name) { return declare(operator_, name, MR_BROADCAST_STATE, 0); }
mr_stream mr_operator_state(mr_stream operator_, const char *name) { return declare(operator_, name, MR_OPERATOR_STATE, 0); }
mr_stream mr_union_state(mr_stream operator_, const char *name) { return declare(operator_, name, MR_UNION_STATE, 0); }

static void put_states(mr_buffer *out, const mr_function *function) {
  static const char *const kinds[] = {"map", "list", "broadcast", "operatorList", "unionList"};
  if (!function || !function->state_count) return;
  for (int at = 0; at < function->state_count; at++) {
    const mr_named_state *state = &function->states[at];
    mr_putf(out, "%s{\"kind\":\"%s\"", at ? "," : ",\"states\":[", kinds[state->kind]);
    mr_put_member(out, "name", state->name);
    if (state->ttl_ms > 0) mr_putf(out, ",\"ttlMs\":%lld", (long long)state->ttl_ms);
    mr_puts(out, "}");
  }
  mr_puts(out, "]");
}

static void put_steps(mr_buffer *out, const step *first, int count) {
  for (int at = 0; at < count; at++) {
    const step *written = &first[at];
    mr_puts(out, at ? ",{\"does\":" : "{\"does\":");
    mr_put(out, written->does.data, written->does.length);
    const mr_function *function = mr_registered(written->function);
    put_states(out, function);
    mr_puts(out, "}}");
    if (function && function->on_end) mr_puts(out, ",\"hasEnd\":true");
    if (written->uid) mr_put_member(out, "uid", written->uid);
    if (written->name) mr_put_member(out, "name", written->name);
    if (written->parallelism) mr_putf(out, ",\"parallelism\":%d", written->parallelism);
    if (written->open >= 0) mr_putf(out, ",\"open\":%d", written->open);
    if (written->check >= 0) mr_putf(out, ",\"check\":%d", written->check);
    mr_puts(out, "}");
  }
}

static void free_steps(void) {
  for (int at = 0; at < step_count; at++) free(steps[at].does.data);
  free(steps);
  steps = NULL;
  step_count = 0;
}

void mr_offer_operator(const char *name, mr_build_function build) { mr_offer_operator_as(name, build, MR_JSON); }

void mr_offer_operator_as(const char *name, mr_build_function build, mr_records crossing) {
  step *outer = steps;
  int outer_count = step_count;
  steps = NULL;
  step_count = 0;
  /* Step 0 stands for the incoming records. */
  *GROW(steps, step_count) = (step){.function = -1, .open = -1, .check = -1, .kind = "input"};
  int output = mr_input(build((mr_stream){0}));
  mr_puts(&operators, operators.length ? ",{\"name\":" : "{\"name\":");
  mr_put_string(&operators, mr_str_of(name));
  mr_put_member(&operators, "records", mr_records_name(crossing));
  mr_puts(&operators, ",\"steps\":[");
  put_steps(&operators, steps + 1, step_count - 1);
  mr_putf(&operators, "],\"output\":%d}", output);
  free_steps();
  steps = outer;
  step_count = outer_count;
}

/* Returns whether the core offers an optional part of sdk/core/PROTOCOL.md. */
static bool is_offered(const char *context, const char *part) {
  mr_value offers = mr_member(mr_value_at(context), "offers"), offer;
  while (mr_next(&offers, &offer)) {
    if (mr_is_text(offer, part)) return true;
  }
  return false;
}

bool mr_build(const char *context, mr_buffer *out) {
  mr_buffer names = {0};
  mr_args args = {mr_member(mr_value_at(context), "args"), &names};
  free_functions();
  operators.length = 0;
  application_name = NULL;
  mr_application(&args);
  mr_puts(out, "{\"steps\":[");
  put_steps(out, steps, step_count);
  mr_puts(out, "],\"operators\":[");
  mr_put(out, operators.data ? operators.data : "", operators.length);
  mr_puts(out, "],\"args\":[");
  mr_put(out, names.data ? names.data : "", names.length);
  mr_puts(out, "]");
  if (is_offered(context, "timerBatches")) mr_puts(out, ",\"takes\":[\"timerBatches\"]");
  mr_put_member(out, "name", application_name);
  mr_puts(out, "}");
  free(names.data);
  while (route_count) free(routes[--route_count].members.data);
  free_steps();
  return !mr_failure;
}
