/* Custom sources and sinks under the test kit, and their connections. */
#define _POSIX_C_SOURCE 200809L
#include <arpa/inet.h>
#include <glob.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#include "../internal.h"
#include "../millrace_test.h"
#include "cases.h"

static int failures;

static void expect(bool is_right, const char *what) {
  if (is_right) return;
  fprintf(stderr, "FAILED: %s; last failure: %s\n", what, mr_test_failure() ? mr_test_failure() : "none");
  failures++;
}

static void expect_failure(bool has_passed, const char *message) { expect(!has_passed && strstr(mr_test_failure(), message), message); }

static const char *text_of(mr_value value) { return mr_c_string(mr_as_str(value)); }

/* ---- A sink that stages a file of numbers for each transaction, and renames it. Its settings are its folder. ---- */

static const char *path_of(const char *folder, const char *name, const char *suffix) {
  return text_of(mr_format("%s/%s.%s", folder, name, suffix));
}

static mr_value paths_in(const char *folder, const char *suffix) {
  mr_value paths = mr_list(0);
  glob_t found = {0};
  glob(path_of(folder, "*", suffix), 0, NULL, &found);
  for (size_t at = 0; at < found.gl_pathc; at++) paths = mr_with_item(paths, mr_text(found.gl_pathv[at]));
  globfree(&found);
  return paths;
}

static mr_value with_numbers(mr_value list, const char *path) {
  FILE *file = fopen(path, "r");
  for (int number; file && fscanf(file, "%d", &number) == 1;) list = mr_with_item(list, mr_integer(number));
  if (file) fclose(file);
  return list;
}

static void append_numbers(const char *path, mr_value numbers) {
  FILE *file = mr_checked(fopen(path, "a"));
  for (mr_value number; mr_next(&numbers, &number);) fprintf(file, "%s\n", text_of(number));
  fclose(file);
}

static void *open_files(const mr_connector_context *context) {
  const char *folder = text_of(context->settings);
  return strcpy(mr_allocate_lasting(strlen(folder) + 1), folder);
}

static void stage(void *folder, const char *name, mr_value records) { append_numbers(path_of(folder, name, "staged"), records); }
static mr_value staged_path(void *folder, const char *name) { return mr_text(path_of(folder, name, "staged")); }
static void publish(void *folder, const char *name, const char *staged) { rename(staged, path_of(folder, name, "done")); }
static void discard(void *folder, const char *name) { remove(path_of(folder, name, "staged")); }

static void append_again(void *folder, const char *name, const char *staged) {
  append_numbers(path_of(folder, name, "done"), with_numbers(mr_list(0), staged));
}

static mr_value staged_names(void *folder) {
  mr_value names = mr_list(0);
  for (mr_value paths = paths_in(folder, "staged"), path; mr_next(&paths, &path);) {
    const char *name = strrchr(text_of(path), '/') + 1;
    names = mr_with_item(names, mr_string((mr_str){name, strcspn(name, ".")}));
  }
  return names;
}

static mr_value published(mr_value folder) {
  mr_value numbers = mr_list(0);
  for (mr_value paths = paths_in(text_of(folder), "done"), path; mr_next(&paths, &path);) numbers = with_numbers(numbers, text_of(path));
  return numbers;
}

static void empty(mr_value folder) {
  for (mr_value paths = paths_in(text_of(folder), "*"), path; mr_next(&paths, &path);) remove(text_of(path));
}

static void check_sinks(void) {
  char folder[] = "target/sink-XXXXXX";
  mr_checked(mkdtemp(folder));
  char *settings = mr_copy_of(mr_text(folder));
  mr_sink_check check = {.records = "[1,2,3,4,5]", .output = published, .reset = empty, .settings = settings};
  mr_sink_writer writer = {open_files, stage, staged_path, publish, staged_names, discard, NULL};
  expect(mr_check_sink(writer, &check), "a sink that renames passes");
  writer.commit = append_again;
  expect_failure(mr_check_sink(writer, &check), "are repeated");
  empty(mr_text(folder));
  rmdir(folder);
  free(settings);
}

/* ---- Sources of the numbers 0 to 2 ---- */

static mr_polled number_at(int at) {
  if (at >= 3) return (mr_polled){.status = MR_FINISHED};
  return (mr_polled){.records = mr_list(1, mr_integer(at)), .offset = mr_format("%d", at + 1)};
}

static void *open_counter(const mr_connector_context *context) { return (void)context, mr_allocate_lasting(sizeof(int)); }

static mr_polled resume(void *self, const char *split, const char *offset) { return (void)self, (void)split, number_at(atoi(offset)); }

static mr_polled ignore_offset(void *self, const char *split, const char *offset) {
  return (void)split, (void)offset, number_at((*(int *)self)++);
}

static mr_polled wrong_offset(void *self, const char *split, const char *offset) {
  return (mr_polled){.records = resume(self, split, offset).records, .offset = mr_integer(1)};
}

static mr_polled no_offset(void *self, const char *split, const char *offset) {
  return (mr_polled){.records = resume(self, split, offset).records};
}

static void check_sources(void) {
  mr_source_check check = {.expected = "[0,1,2]"};
  expect(mr_check_source((mr_source_reader){.poll = resume}, &check), "a source that resumes passes");
  expect_failure(mr_check_source((mr_source_reader){.open = open_counter, .poll = ignore_offset}, &check), "are repeated");
  expect_failure(mr_check_source((mr_source_reader){.poll = wrong_offset}, &check), "as the `offset` of a poll, but got 1");
  expect_failure(mr_check_source((mr_source_reader){.poll = no_offset}, &check), "records without an `offset`");
  expect_failure(mr_check_source((mr_source_reader){0}, &check), "needs the source's `poll`");
}

/* ---- Connections ---- */

/* More than one request carries. */
enum { ECHOED_BYTES = 300001 };
static char sent[ECHOED_BYTES], echoed[ECHOED_BYTES + 1];
static bool has_talked;

/* Starts a server that sends back ECHOED_BYTES of one connection, and then closes it. */
static pid_t start_echo(int *port) {
  struct sockaddr_in address = {.sin_family = AF_INET, .sin_addr = {htonl(0x7f000001)}};
  socklen_t size = sizeof address;
  int server = socket(AF_INET, SOCK_STREAM, 0);
  struct sockaddr *general = (struct sockaddr *)&address;
  if (bind(server, general, size) || listen(server, 1) || getsockname(server, general, &size)) perror("listen"), exit(1);
  *port = ntohs(address.sin_port);
  pid_t child = fork();
  if (child < 0) perror("fork"), exit(1);
  if (child) return close(server), child;
  int client = accept(server, NULL, NULL);
  _exit(recv(client, echoed, ECHOED_BYTES, MSG_WAITALL) != ECHOED_BYTES || send(client, echoed, ECHOED_BYTES, 0) != ECHOED_BYTES);
}

static void *talk(const mr_connector_context *context) {
  if (has_talked) return NULL;
  has_talked = true;
  expect(!strcmp(mr_secret("pw"), "sesame"), "a secret is read");
  mr_connection *connection = mr_dial("127.0.0.1", (int)mr_as_integer(context->settings));
  expect(mr_receive(connection, echoed, 1, 1) == MR_TIMED_OUT, "a silent server times out");
  mr_secret("unknown");
  expect(!mr_send(connection, "x", 1) && mr_receive(connection, echoed, 1, 1) == MR_FAILED, "nothing is sent after a failure");
  expect(mr_take_failure() && !mr_take_failure(), "a failure is taken back");
  for (size_t at = 0; at < sizeof sent; at++) sent[at] = (char)rand();
  mr_send(connection, sent, sizeof sent);
  size_t length = 0;
  ptrdiff_t count;
  while ((count = mr_receive(connection, echoed + length, sizeof echoed - length, 60000)) > 0) length += (size_t)count;
  expect(count == MR_CLOSED && length == sizeof sent && !memcmp(sent, echoed, length), "all bytes come back");
  mr_close(connection);
  return NULL;
}

static void check_connection(void) {
  int port;
  pid_t server = start_echo(&port);
  mr_source_check check = {.expected = "[0,1,2]", .settings = text_of(mr_integer(port)), .secrets = "{\"pw\":\"sesame\"}"};
  expect(mr_check_source((mr_source_reader){.open = talk, .poll = resume}, &check) && has_talked, "a source talks to a server");
  kill(server, SIGKILL);
  waitpid(server, NULL, 0);
}

int check_connectors(void) {
  check_sinks();
  check_sources();
  check_connection();
  return failures;
}
