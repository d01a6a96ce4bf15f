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
  /* The format of the source's records. Lines of MR_BYTES are in base64, as are the rows of a sink of bytes. */
  mr_records records;
  /* The maximum number of records in one call of the SDK; 0 leaves it to millrace. It must not change the results. */
  int batch;
  /* JSON with the status and body for each look-up's name and record, such as {"prices": {"tea": [200, "3"]}}. Other
     records get 404. The built component does not use them. */
  const char *lookups;
  /* Whether to build the project in the current folder and run its component in a cluster, as MILLRACE_TEST_BUILT=1 does
     for all tests. `discard_instances` then sends the job through a savepoint. */
  bool built;
} mr_test;

/* Runs the application and returns the sink's rows, sorted, each with a line end. Returns NULL if the run failed,
   after a message on standard error. The caller frees the result. */
char *mr_run_test(const mr_test *test);

/* Like mr_run_test, for several sources and sinks. `run` is an object with `args`, `inputs`, `sinks`, `parallelism`,
   `discardInstances`, `batch`, `lookups` and `built`, such as {"inputs": {"lines": {"text": ["to be"]}}, "sinks": ["rows"]}.
   An input is `text`, `json`, `csv`, `bytes`, or `kafka` for whole records. Returns an object with the rows of each sink. */
char *mr_run_json(const char *run);

/* Returns why the last run failed, or NULL if it did not. The text is valid until the next run. */
const char *mr_test_failure(void);

#ifdef __cplusplus
}
#endif
#endif
