/* Talks to sdk/core/src/harness.rs, with one JSON value per line. */
#ifndef __wasm__
#define _POSIX_C_SOURCE 200809L
#include "millrace_test.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/types.h>
#include <sys/wait.h>
#include <unistd.h>

#include "streams/plan.h"

/* The pipes to and from the core of the current run. */
static FILE *to_core, *from_core;
static pid_t running;
static mr_buffer last_failure;

/* Splits a text and writes the parts as a list. */
static void put_parts(mr_buffer *out, const char *text, const char *between) {
  mr_puts(out, "[");
  for (const char *comma = ""; text && *text; comma = ",") {
    size_t length = strcspn(text, between);
    mr_puts(out, comma);
    mr_put_string(out, (mr_str){text, length});
    text += length + (text[length] != 0);
  }
  mr_puts(out, "]");
}

void mr_put_input(mr_buffer *out, mr_records records, const char *lines) {
  mr_putf(out, "{\"%s\":[", mr_records_name(records));
  for (const char *comma = ""; *lines; comma = ",") {
    mr_str record = {lines, strcspn(lines, "\n")};
    mr_puts(out, comma);
    if (records == MR_CSV) put_parts(out, mr_c_string(record), ",");
    else if (records == MR_JSON) mr_put(out, record.data, record.length);
    else mr_put_string(out, record);
    lines += record.length + (lines[record.length] != 0);
  }
  mr_puts(out, "]}");
}

void mr_put_settings(mr_buffer *out, const mr_test *test) {
  mr_puts(out, "\"args\":");
  put_parts(out, test->args, " ");
  mr_puts(out, ",\"sinks\":[");
  if (test->sink) mr_put_string(out, mr_str_of(test->sink));
  mr_putf(out, "],\"parallelism\":%d", test->parallelism ? test->parallelism : 1);
  if (test->discard_instances) mr_putf(out, ",\"discardInstances\":%u", test->discard_instances);
  if (test->batch) mr_putf(out, ",\"batch\":%d", test->batch);
  if (test->lookups) {
    mr_puts(out, ",\"lookups\":");
    mr_puts(out, test->lookups);
  }
  if (test->tables) {
    mr_puts(out, ",\"tables\":");
    mr_puts(out, test->tables);
  }
}

static void put_run(mr_buffer *out, const mr_test *test) {
  mr_puts(out, test->built ? "{\"built\":true," : "{");
  mr_put_settings(out, test);
  mr_puts(out, ",\"inputs\":{");
  mr_put_string(out, mr_str_of(test->source));
  mr_puts(out, ":");
  mr_put_input(out, test->records, test->lines);
  mr_puts(out, "}}");
}

static pid_t start(void) {
  int to[2], from[2];
  if (pipe(to) || pipe(from)) return -1;
  pid_t core = fork();
  if (core == 0) {
    const char *stated = getenv("MILLRACE_HARNESS");
    mr_buffer command = {0};
    mr_puts(&command, "exec ");
    mr_puts(&command, stated ? stated : "millrace test-harness");
    dup2(to[0], 0);
    dup2(from[1], 1);
    close(to[1]);
    close(from[0]);
    execl("/bin/sh", "sh", "-c", command.data, (char *)NULL);
    _exit(127);
  }
  close(to[0]);
  close(from[1]);
  to_core = fdopen(to[1], "w");
  from_core = fdopen(from[0], "r");
  return core;
}

static void say(const char *kind, mr_str text) {
  mr_buffer json = {0};
  mr_put_string(&json, text);
  fprintf(to_core, "{\"%s\":%s}\n", kind, json.data);
  fflush(to_core);
  free(json.data);
}

static char *request(mr_str text) {
  char *line = NULL, *json = NULL;
  size_t size = 0;
  say("request", text);
  if (getline(&line, &size, from_core) > 0) {
    mr_value reply = mr_value_at(line), error = mr_member(reply, "error");
    if (mr_is_null(error)) json = mr_checked(strdup(mr_c_string(mr_as_str(mr_member(reply, "ok")))));
    else mr_fail("%s", mr_c_string(mr_as_str(error)));
  } else {
    mr_fail("millrace exited during a request");
  }
  free(line);
  return json;
}

static void answer(mr_value question, mr_caller caller) {
  mr_value context = mr_member(question, "build"), call = mr_member(question, "call");
  mr_buffer out = {0};
  bool is_good = mr_is_null(context)
                     ? caller((int)mr_as_integer(mr_item(call, 0)), mr_value_at(mr_c_string(mr_as_str(mr_item(call, 1)))), &out)
                     : mr_build(mr_c_string(mr_as_str(context)), &out);
  if (is_good) say("ok", (mr_str){out.data, out.length});
  else say("error", mr_str_of(mr_failure));
  mr_forget_failure();
  free(out.data);
}

static int compare(const void *one, const void *other) { return strcmp(*(char *const *)one, *(char *const *)other); }

static char *sorted(mr_value rows) {
  size_t count = mr_length(rows), at = 0;
  const char **lines = malloc((count + 1) * sizeof *lines);
  mr_buffer out = {0};
  for (mr_value row; lines && mr_next(&rows, &row);) lines[at++] = mr_c_string(mr_as_str(row));
  qsort(lines, count, sizeof *lines, compare);
  mr_puts(&out, "");
  for (at = 0; at < count; at++) {
    mr_puts(&out, lines[at]);
    mr_puts(&out, "\n");
  }
  free(lines);
  return out.data;
}

bool mr_start_core(void) {
  mr_stop_core();
  last_failure.length = 0;
  mr_forget_failure();
  mr_services = request;
  running = start();
  if (running < 0) perror("millrace cannot be started");
  return running > 0;
}

char *mr_ask_core(const char *told, mr_caller call) {
  if (running <= 0) return mr_refuse_test("no application is running: a step has failed, or mr_start_test was not called"), NULL;
  /* The core reads one line. In JSON, a line end can only be white space. */
  for (; *told; told++) fputc(*told == '\n' ? ' ' : *told, to_core);
  fputc('\n', to_core);
  fflush(to_core);
  char *line = NULL, *result = NULL;
  size_t size = 0;
  bool has_ended = false;
  while (!has_ended && getline(&line, &size, from_core) > 0) {
    mr_release();
    mr_value question = mr_value_at(line), done = mr_member(question, "done"), failed = mr_member(question, "failed");
    has_ended = !mr_is_null(done) || !mr_is_null(failed);
    if (!mr_is_null(done)) result = mr_copy_of(done);
    else if (!mr_is_null(failed)) mr_refuse_test(mr_c_string(mr_as_str(failed)));
    else answer(question, call);
  }
  if (!has_ended) mr_refuse_test("millrace exited without a result: is it on the path?");
  free(line);
  return result;
}

void mr_stop_core(void) {
  if (running <= 0) return;
  fclose(to_core);
  fclose(from_core);
  waitpid(running, NULL, 0);
  running = 0;
}

char *mr_serve_core(const char *run, mr_caller call) {
  char *result = mr_start_core() ? mr_ask_core(run, call) : NULL;
  mr_stop_core();
  char *rows = result ? mr_copy_of(mr_member(mr_value_at(result), "sinks")) : NULL;
  free(result);
  return rows;
}

char *mr_run_json(const char *run) { return mr_serve_core(run, mr_call); }

char *mr_replay(const char *capture) {
  mr_buffer run = {0};
  mr_puts(&run, "{\"capture\":");
  mr_put_string(&run, mr_str_of(capture));
  mr_puts(&run, "}");
  char *replayed = mr_run_json(run.data);
  free(run.data);
  return replayed;
}

bool mr_refuse_test(const char *why) {
  last_failure.length = 0;
  mr_puts(&last_failure, why);
  fprintf(stderr, "%s\n", why);
  return false;
}

const char *mr_test_failure(void) { return last_failure.length ? last_failure.data : NULL; }

char *mr_run_test(const mr_test *test) {
  mr_buffer run = {0};
  put_run(&run, test);
  char *sinks = mr_run_json(run.data);
  free(run.data);
  if (!sinks) return NULL;
  char *rows = sorted(mr_member(mr_value_at(sinks), test->sink));
  free(sinks);
  return rows;
}
#endif
