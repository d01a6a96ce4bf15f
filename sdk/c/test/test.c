/* Holds the SDK to the vectors of sdk/vectors, and checks the small applications. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "../internal.h"
#include "../millrace_test.h"
#include "cases.h"

static int failures;

static void check(bool is_right, const char *what, const char *found) {
  if (is_right) return;
  fprintf(stderr, "FAILED: %s; found: %s\n", what, found ? found : "nothing");
  failures++;
}

static char *read_file(const char *path) {
  mr_buffer text = {0};
  char part[4096];
  FILE *file = fopen(path, "r");
  if (!file) return perror(path), exit(1), NULL;
  for (size_t length; (length = fread(part, 1, sizeof part, file));) mr_put(&text, part, length);
  fclose(file);
  return text.data;
}

static size_t occurrences(mr_value rows, mr_value wanted) {
  size_t count = 0;
  for (mr_value row; mr_next(&rows, &row);) count += mr_is_text(row, mr_c_string(mr_as_str(wanted)));
  return count;
}

static bool are_same_in_any_order(mr_value found, mr_value expected) {
  for (mr_value rest = expected, row; mr_next(&rest, &row);) {
    if (occurrences(found, row) != occurrences(expected, row)) return false;
  }
  return mr_length(found) == mr_length(expected);
}

/* Runs the application with the options in `how`. `rows` has the expected rows of each sink. */
static void check_run(mr_value how, mr_value args, mr_value inputs, mr_value rows) {
  mr_value names = mr_list(0), name, expected;
  for (mr_value rest = rows; mr_next(&rest, &name) && mr_next(&rest, &expected);) names = mr_with_item(names, name);
  how = mr_with_member(mr_with_member(mr_with_member(how, "args", args), "inputs", inputs), "sinks", names);
  char *run = mr_copy_of(how), *all = mr_copy_of(rows), *sinks = mr_run_json(run);
  check(sinks != NULL, run, NULL);
  for (mr_value rest = mr_value_at(all); sinks && mr_next(&rest, &name) && mr_next(&rest, &expected);) {
    const char *sink = mr_c_string(mr_as_str(name));
    mr_value found = mr_member(mr_value_at(sinks), sink);
    check(are_same_in_any_order(found, expected), sink, mr_c_string(mr_as_str(found)));
  }
  free(run);
  free(all);
  free(sinks);
}

static void check_vector(mr_value vector, mr_value args) {
  mr_value runs = mr_member(vector, "runs");
  check(!mr_is_null(runs) && mr_length(runs) > 0, "the vector has runs", NULL);
  for (mr_value how; mr_next(&runs, &how);) check_run(how, args, mr_member(vector, "inputs"), mr_member(vector, "rows"));
}

static void check_operators(mr_value vector) {
  mr_value inputs = mr_member(vector, "inputs"), args = mr_value_at("[\"--case\",\"operators\"]");
  check_vector(vector, args);
  check_run(mr_object(2, "lookups", mr_member(vector, "lookups"), "built", mr_bool(false)),
            mr_with_item(args, mr_text("--lookups")), inputs, mr_object(1, "looked", mr_member(vector, "looked")));
  /* The built component goes through a savepoint, and reads a file of its bundle. */
  check_run(mr_value_at("{\"built\":true,\"discardInstances\":1,\"batch\":1}"), mr_with_item(args, mr_text("--greet")),
            mr_with_member(inputs, "guests", mr_value_at("{\"text\":[\"ann\"]}")),
            mr_with_member(mr_member(vector, "rows"), "greetings", mr_list(1, mr_text("Hello from a file"))));
}

static char *run_small(mr_test test) {
  test.source = "in";
  test.sink = "out";
  test.records = MR_JSON;
  return mr_run_test(&test);
}

static void gives(mr_test test, const char *expected) {
  char *rows = run_small(test);
  check(rows && !strcmp(rows, expected), test.args, rows);
  free(rows);
}

static void fails(const char *args, const char *lines, const char *message) {
  char *rows = run_small((mr_test){.args = args, .lines = lines});
  check(!rows && strstr(mr_test_failure(), message), message, mr_test_failure());
  free(rows);
}

static void check_small(void) {
  const char *toggled = "[1,false,true,null]\n[1,true,false,[[1,null],[2,null]]]\n"
                        "[2,false,false,[[1,null]]]\n[3,false,true,[]]\n";
  for (int batch = 0; batch < 2; batch++) {
    gives((mr_test){.args = "--case toggle", .lines = "1\n2\n1\n3", .batch = batch}, toggled);
  }
  gives((mr_test){.args = "--case chimes", .lines = "1"}, "[10,20,30,40,60,70,80,90,95,100,110,120]\n");
  /* Extending a record changes neither another emission of it nor the next pair of a join. */
  gives((mr_test){.args = "--case reused", .lines = "[1]"}, "[1,[1]]\n[1,[1]]\n");
  gives((mr_test){.args = "--case rescale", .lines = "1\n2", .parallelism = 2}, "1\n2\n");
  gives((mr_test){.args = "--case broadcast", .lines = "1\n2", .parallelism = 2}, "1\n1\n2\n2\n");
  gives((mr_test){.args = "--case lookup", .lines = "{\"id\":1}", .lookups = "{\"shop\": {\"{\\\"id\\\":1}\": [200, \"tea\"]}}"},
        "{\"input\":{\"id\":1},\"status\":200,\"body\":\"tea\"}\n");
  gives((mr_test){.args = "--case table", .lines = "{\"id\":1}\n{\"id\":2}", .tables = "{\"shop\": [{\"id\":1}, {\"id\":3}]}"},
        "{\"input\":{\"id\":1},\"rows\":[{\"id\":1}]}\n{\"input\":{\"id\":2},\"rows\":[]}\n");
  gives((mr_test){.args = "--case custom", .lines = "1\n2"}, "1\n2\n");
}

static void check_features(void) {
  const char *pairs = "[1,5,1]\n[1,3,2]\n[2,4,3]\n[1,3,4]\n[1,5,5]";
  for (int batch = 0; batch < 2; batch++) {
    mr_test test = {.lines = pairs, .batch = batch, .discard_instances = (unsigned)batch};
    static const char *const cases[][2] = {
        {"--case min-by", "[1,3,2]\n[1,3,2]\n[1,3,2]\n[1,5,1]\n[2,4,3]\n"},
        {"--case max-by", "[1,5,1]\n[1,5,1]\n[1,5,1]\n[1,5,1]\n[2,4,3]\n"},
        {"--case min-by-window", "[1,3,2]\n[2,4,3]\n"},
        {"--case max-by-window", "[1,5,1]\n[2,4,3]\n"},
        {"--case all-keys", "[null,12,null]\n"},
        {"--case sliding-count", "[1,11,null]\n[1,8,null]\n"},
        {"--case operator-state", "[[1,5,1],[1,3,2]]\n[[2,4,3],[1,3,4]]\n"},
        {"--case end", "[[1,5,1],[1,3,2]]\n[[1,5,5]]\n[[2,4,3],[1,3,4]]\n"},
        {"--case keyed-end", "[[1,3,4],[1,5,5]]\n[[1,5,1],[1,3,2]]\n[[2,4,3]]\n"},
        {"--case union-state", "[[1,5,1],[1,3,2]]\n[[2,4,3],[1,3,4]]\n"},
    };
    for (size_t at = 0; at < sizeof cases / sizeof *cases; at++) {
      test.args = cases[at][0];
      gives(test, cases[at][1]);
    }
  }
  gives((mr_test){.args = "--case by-key-twice", .lines = "[1]\n[2]", .parallelism = 2}, "[1]\n[1]\n[2]\n[2]\n");
  gives((mr_test){.args = "--case partition", .lines = "1\n3", .parallelism = 3}, "1\n3\n");
  gives((mr_test){.args = "--case open", .lines = "7", .parallelism = 3}, "[7,3]\n");
  gives((mr_test){.args = "--case trigger", .lines = "[1,2]\n[1,3]\n[1,0]\n[1,4]\n[1,0]\n[1,9]"}, "[1,4,null]\n[1,5,null]\n");
  gives((mr_test){.args = "--case gaps", .lines = "[1,0,20]\n[1,15,2]\n[1,30,5]"}, "[1,15,[0,20]]\n[1,30,[30,35]]\n");
}

static void expect_new(mr_step step, const char *rows) {
  check(!step.has_failed && mr_is_text(step.rows, rows), rows, mr_c_string(mr_as_str(step.rows)));
}

static void start_small(const char *args) { expect_new(mr_start_test(&(mr_test){.args = args, .sink = "out", .records = MR_JSON}), "[]"); }

static void check_steps(void) {
  start_small("--case remind");
  mr_step step = mr_push_at("in", "[1,7]", 5);
  mr_value entry = mr_item(step.state, 0), timer = mr_item(step.timers, 0);
  mr_value held = mr_list(5, mr_member(entry, "uid"), mr_member(entry, "key"), mr_member(entry, "value"), mr_member(timer, "clock"),
                          mr_member(timer, "time"));
  check(mr_is_text(held, "[\"remind\",1,7,\"event\",15]"), "a step shows state and timers", held.json);
  expect_new(mr_push_watermark(14), "[]");
  expect_new(mr_push_watermark(15), "[\"7\"]");

  start_small("--case session-trigger");
  for (int at = 0; at < 3; at++) expect_new(mr_push_at("in", "[1,1]", at * 16 % 24), "[]");
  expect_new(mr_set_clock(100), "[\"[1,3,[0,26]]\"]");
  expect_new(mr_push_watermark(24), "[]");
  expect_new(mr_push_watermark(25), "[\"[1,3,[0,26]]\"]");

  start_small("--case watermarks");
  expect_new(mr_push("in", "[1,-1]\n[1,25]"), "[]");
  expect_new(mr_push("in", "[1,21,true]"), "[\"[null,-1,[-10,0]]\"]");
  expect_new(mr_end_input(), "[\"[null,46,[20,30]]\"]");
  mr_stop_test();
}

/* Returns the plan of a case, to be freed. Its functions can then be called. */
static char *plan_of(const char *name) {
  mr_buffer plan = {0};
  mr_build(mr_object(1, "args", mr_object(1, "case", mr_list(1, mr_text(name)))).json, &plan);
  return plan.data;
}

/* Calls a check as the core does before an upgrade. `expected` is its answer, or a part of its failure. */
static void check_stored(int function, const char *input, const char *expected) {
  mr_buffer out = {0};
  const char *found = mr_call(function, mr_value_at(input), &out) ? out.data : mr_failure;
  check(strstr(found, expected) != NULL, expected, found);
  mr_forget_failure();
  free(out.data);
}

static void check_plans(void) {
  char *plan = plan_of("checked");
  int function = (int)mr_as_integer(mr_member(mr_item(mr_member(mr_value_at(plan), "steps"), 1), "check"));
  check_stored(function, "{\"part\":\"keys\",\"name\":null,\"items\":[\"a\",[1]]}", "[\"a\",[1]]");
  check_stored(function, "{\"part\":\"state\",\"name\":null,\"items\":[1,2]}", "null");
  check_stored(function, "{\"part\":\"state\",\"name\":null,\"items\":[1,[2]]}", "but got [2]\nThe stored value: [2]");
  check_stored(function, "{\"part\":\"entryValues\",\"name\":\"seen\",\"items\":[1]}", "cannot take over 'seen'");
  free(plan);
  plan = plan_of("by-key");
  check(strstr(plan, "{\"byKey\":") && strstr(plan, "{\"sink\":{\"of\":1,"), "the sink gets its records by key", plan);
  free(plan);
}

static void check_memory(void) {
  gives((mr_test){.args = "--case large-map", .lines = "1\n2\n3"}, "[1]\n[2]\n[3]\n");
  gives((mr_test){.args = "--case large-fold", .lines = "1\n2\n3"}, "[7,[1,2,3]]\n[7,[1,2]]\n[7,[1]]\n");
  gives((mr_test){.args = "--case large-window", .lines = "1\n2\n3"}, "[7,[1,2,3],null]\n");
  gives((mr_test){.args = "--case large-keyed", .lines = "1\n2\n1\n2\n1"}, "[1,1]\n[1]\n[2]\nnull\nnull\n");
}

static void check_integers(void) {
  static const struct {
    const char *json;
    int64_t number;
  } right[] = {{"9223372036854775807", INT64_MAX}, {"-9223372036854775808", INT64_MIN}, {"-0.0", 0}, {"0.0250E4", 250},
               {"1e18", 1000000000000000000}, {"9007199254740992.0", 1LL << 53}, {"-1.152921504606847e+18", -(1LL << 60)}};
  for (size_t at = 0; at < sizeof right / sizeof *right; at++) {
    check(mr_as_integer(mr_value_at(right[at].json)) == right[at].number && !mr_failure, right[at].json, mr_failure);
  }
  static const char *const wrong[] = {"9223372036854775808", "-9223372036854775809", "-99999999999999999999", "1e999",
                                      "9007199254740993.0",  "1.00000000000000000001", "1e-400", "0.5"};
  for (size_t at = 0; at < sizeof wrong / sizeof *wrong; at++) {
    mr_as_integer(mr_value_at(wrong[at]));
    check(mr_failure != NULL, wrong[at], "no failure");
    mr_forget_failure();
  }
}

static void check_surrogates(void) {
  mr_value text = mr_value_at("\"\\ud83d\\u0041 \\ude00\\ud83d\\ud83d\\ude00 \\ud83d\"");
  check(mr_is_text(text, "\uFFFDA \uFFFD\uFFFD😀 \uFFFD"), "half a pair is replaced", mr_c_string(mr_as_str(text)));
}

static void check_lists(void) {
  mr_value rest = mr_value_at("[1 , 2, 3]"), nothing = mr_null(), item;
  check(mr_next(&rest, &item) && mr_length(rest) == 2, "the rest of a list is a list", mr_failure);
  check(!mr_length(nothing) && !mr_next(&nothing, &item) && !mr_failure, "null is empty", mr_failure);
}

static void check_mistakes(void) {
  fails("--case map", "18446744073709551615", "fits in int64_t, but got 18446744073709551615\nThe record: 1844");
  fails("--case length", "7", "expected a list, but got 7");
  fails("--case length", "{\"a\":1}", "expected a list, but got {");
  fails("--case member", "[\"a\",5]", "expected an object, but got [");
  fails("--case first-byte", "\"é\"", "between characters\nThe record: \"é\"");
  const char *wrong_type = "expected a whole number, but got \"two\"\nThe record: \"two\"";
  fails("--case map", "1\n\"two\"\n3", wrong_type);
  fails("--case fold", "1\n\"two\"\n3", wrong_type);
  fails("--case window", "1\n\"two\"\n3", wrong_type);
  fails("--case timer", "1", "not UTF-8: ?\nThe timer's key: 7");
  fails("--case no-key", "1", "mr_set_state needs a key");
  fails("--case undeclared", "1", "or mr_broadcast_state\nThe record: 1");
  fails("--case list-as-map", "1", "state 'seen' is a list, but is used as a map");
  fails("--case read-only", "1", "only a broadcast record may change state 'seen'");
  fails("--case keyless", "1", "state 'seen' belongs to a key");
  fails("--case stateless", "1", "an operator that cannot have any");
  fails("--case reserved", "1", "is reserved for mr_set_state");
  fails("--case no-count", "1", "a window cannot fire every 0");
  fails("--case triggered-join", "1", "neither triggers nor count windows");
  fails("--case partition", "0", "returned 1, but the subtasks are 0 to 0\nThe record: 0");
  fails("--case named-route", "[1]", "have no settings");
  fails("--case closed", "1", "no table for subtask 0 of 1");
  fails("--case map-end", "1", "mr_on_end needs");
  fails("--case open-union", "1", "mr_open needs");
  fails("--case trigger", "[1,-1]", "a trigger cannot emit");
  fails("--case gaps", "[1,0,0]", "at least 1 ms, but is 0");
  fails("--case min-by-window", "[1,\"a\"]\n[1,2]", "The record: [1,\"a\"]");
  fails("--case accumulators", "0", "needs finite numbers");
  fails("--case no-timestamps", "1", "no timestamps of their own");
}

/* The quote is the first of the 500 characters, and each of the others has two bytes. */
static void check_long_record(void) {
  mr_buffer record = {0}, shown = {0};
  mr_puts(&record, "\"");
  mr_puts(&shown, "The record: \"");
  for (int at = 0; at < 600; at++) mr_puts(&record, "é");
  for (int at = 0; at < 499; at++) mr_puts(&shown, "é");
  mr_puts(&record, "\"");
  mr_puts(&shown, "...");
  fails("--case map", record.data, shown.data);
  free(record.data);
  free(shown.data);
}

/* The examples are those of RFC 4648. */
static void check_bytes(void) {
  static const char *const encoded[] = {"", "Zg==", "Zm8=", "Zm9v", "Zm9vYg==", "Zm9vYmE=", "Zm9vYmFy"};
  for (size_t length = 0; length < sizeof encoded / sizeof *encoded; length++) {
    mr_value value = mr_bytes((mr_str){"foobar", length});
    mr_str back = mr_as_bytes(value);
    check(mr_is_text(mr_item(mr_member(value, "\xef\xb7\x90"), 1), encoded[length]), encoded[length], value.json);
    check(back.length == length && !memcmp(back.data, "foobar", length), "bytes come back", mr_c_string(back));
  }
}

static void check_kafka_options(void) {
  mr_value options = mr_object(1, "properties", mr_object(1, "group.id", mr_text("g")));
  mr_connector source = mr_read_kafka((mr_kafka){.brokers = "b", .topic = "t", .format = "avro-confluent", .options = options});
  const char *expected = "{\"topics\":[\"t\"],\"properties\":{\"group.id\":\"g\",\"bootstrap.servers\":\"b\"},"
                         "\"format\":\"avro-confluent\"}";
  check(source.records == MR_JSON && mr_is_text(source.options, expected), expected, source.options.json);
}

int main(int count, char **arguments) {
  if (count != 3) return fputs("usage: test application.json operators.json\n", stderr), 2;
  char *words = read_file(arguments[1]), *operators = read_file(arguments[2]);
  check_bytes();
  check_kafka_options();
  check_integers();
  check_surrogates();
  check_lists();
  check_small();
  check_features();
  check_steps();
  check_plans();
  check_memory();
  check_vector(mr_value_at(words), mr_member(mr_value_at(words), "args"));
  check_operators(mr_value_at(operators));
  fputs("The remaining runs are meant to fail, and print why.\n", stderr);
  check_mistakes();
  check_long_record();
  failures += check_connectors();
  free(words);
  free(operators);
  return failures > 0;
}
