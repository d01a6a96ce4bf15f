/* Runs an application in a test, without a cluster. Its functions run in the test's own process. The program millrace,
   which has to be on the path, does everything else. */
#ifndef MILLRACE_TEST_H
#define MILLRACE_TEST_H

#include "millrace.h"

#ifdef __cplusplus
extern "C" {
#endif

typedef struct {
  /* The application's arguments, separated by spaces. */
  const char *args;
  /* The name of a source, and its records: a line for each. Fields of CSV are separated by commas, without quotes. */
  const char *source, *lines;
  /* The name of the sink whose rows are returned. */
  const char *sink;
  /* Defaults to 1 if left at 0. */
  int parallelism;
  /* A seed for discarding instances at random; 0 disables this. Discarding must not change the results. */
  unsigned discard_instances;
  /* The format of the source's records. */
  mr_records records;
} mr_test;

/* Runs the application and returns the sink's rows, sorted, each with a line end. Returns NULL if the run failed,
   after a message on standard error. The caller frees the result. */
char *mr_run_test(const mr_test *test);

/* Like mr_run_test, for several sources and sinks. `run` is an object with `args`, `inputs`, `sinks`, `parallelism` and
   `discardInstances`, such as {"inputs": {"lines": {"text": ["to be"]}}, "sinks": ["rows"]}, on a single line. Returns an
   object with the rows of each sink. */
char *mr_run_json(const char *run);

#ifdef __cplusplus
}
#endif
#endif
