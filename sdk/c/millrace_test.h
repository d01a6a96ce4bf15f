/* Runs an application in a test, without a cluster. Its functions run in the test's own process. The program millrace,
   which has to be on the path, does everything else. */
#ifndef MILLRACE_TEST_H
#define MILLRACE_TEST_H

#include "millrace_connector.h"

#ifdef __cplusplus
extern "C" {
#endif

typedef struct mr_test {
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
  /* JSON with the rows for each look-up in a table, by its name, such as {"products": [{"id": 1, "name": "tea"}]}. */
  const char *tables;
} mr_test;

/* Runs the application and returns the sink's rows, sorted, each with a line end. Returns NULL if the run failed,
   after a message on standard error. The caller frees the result. */
char *mr_run_test(const mr_test *test);

/* Like mr_run_test, for several sources and sinks. `run` is an object with `args`, `inputs`, `sinks`, `parallelism`,
   `discardInstances`, `batch`, `lookups`, `tables` and `built`, such as
   {"inputs": {"lines": {"text": ["to be"]}}, "sinks": ["rows"]}. An input is `text`, `json`, `csv`, `bytes`, or `kafka` for
   whole records. Returns an object with the rows of each sink. */
char *mr_run_json(const char *run);

/* Gives the application the record in a file of `millrace capture`, with the state that its operator had. Returns NULL as
   long as the code fails on it. Otherwise returns an object with the lists `output`, `state` and `timers`, to be freed. */
char *mr_replay(const char *capture);

/* What an application has done in a step, and what it holds afterwards. The values are valid until the next step. */
typedef struct {
  /* The application has then ended, and mr_test_failure says why. */
  bool has_failed;
  /* A list of the sink's new rows. */
  mr_value rows;
  /* A list of objects with `uid`, `name`, `key`, `entry` and `value`. */
  mr_value state;
  /* A list of objects with `uid`, `key`, `clock` and `time`. */
  mr_value timers;
} mr_step;

/* Starts the application, which then gets its records and times one step at a time. Its functions always run in the
   test's process. It uses neither `source` nor `lines`, and ends with mr_stop_test or the next run. */
mr_step mr_start_test(const mr_test *test);
/* Gives records to a source: a line for each, in the test's format. */
mr_step mr_push(const char *source, const char *lines);
/* Like mr_push, with a timestamp in milliseconds since 1970. */
mr_step mr_push_at(const char *source, const char *lines, int64_t timestamp);
/* Advances event time. */
mr_step mr_push_watermark(int64_t at);
/* Sets processing time, which starts at 0. */
mr_step mr_set_clock(int64_t at);
/* Ends all input. */
mr_step mr_end_input(void);
void mr_stop_test(void);

/* Describes a test of a custom sink. */
typedef struct {
  /* A JSON list of the records to write: at least four. */
  const char *records;
  /* Returns a list of the records that readers of the target see, in any order. */
  mr_value (*output)(mr_value settings);
  /* Empties the target, including its uncommitted transactions. */
  void (*reset)(mr_value settings);
  /* Whether duplicates are allowed. */
  bool at_least_once;
  /* JSON for the `settings` of the connector's context, and a JSON object with the secrets. Both may be NULL. */
  const char *settings, *secrets;
} mr_sink_check;

/* Runs a sink many times. Kills it before and after each call, and restores it from its last checkpoint. Returns false if
   the target then has other records than those written, after a message on standard error. */
bool mr_check_sink(mr_sink_writer writer, const mr_sink_check *check);

/* Describes a test of a custom source. */
typedef struct {
  /* A JSON list of the records of all splits, in any order. A few are enough. */
  const char *expected;
  /* Refills the source. Only one that drops records once they are checkpointed needs it. */
  void (*reset)(mr_value settings);
  /* As in mr_sink_check. */
  bool at_least_once;
  const char *settings, *secrets;
} mr_source_check;

/* Like mr_check_sink, for a source. */
bool mr_check_source(mr_source_reader reader, const mr_source_check *check);

/* Returns why the last run or check failed, or NULL if it did not. The text is valid until the next one. */
const char *mr_test_failure(void);

#ifdef __cplusplus
}
#endif
#endif
