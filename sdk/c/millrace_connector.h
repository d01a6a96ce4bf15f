/* Sources and sinks whose code is the application's own. docs/connect/writing-connectors.md has the semantics.

   A connector has an instance of its own for each attempt of a subtask. Its functions are called one at a time. It keeps
   its object and its connections until the attempt ends, which may happen before or after any call, without a notice.
   Values and texts are valid until the function returns, as everywhere. mr_fail fails the attempt. */
#ifndef MILLRACE_CONNECTOR_H
#define MILLRACE_CONNECTOR_H

#include "millrace.h"

#ifdef __cplusplus
extern "C" {
#endif

/* Describes a connector's instance, and is valid as long as that. */
typedef struct {
  /* The subtask, from 0, and the number of subtasks. */
  int subtask, parallelism;
  /* Rises with each start of the subtask, so a target can fence earlier attempts. */
  int64_t attempt;
  /* Whether the job takes periodic checkpoints. */
  bool checkpointed;
  /* Those of mr_custom_options, or null. */
  mr_value settings;
} mr_connector_context;

/* Allocates zeroed memory that lasts as long as the connector's instance. Unlike that of malloc, it does not leak when a
   test kills the connector. */
void *mr_allocate_lasting(size_t size);
/* Returns the current value of a secret that the connector's options list, or "" after a failure. */
const char *mr_secret(const char *name);
/* Takes back the failure of the current call and returns its message, or NULL if there is none. Use it to try again. */
const char *mr_take_failure(void);

/* The functions of a sink. Only `write` is required. */
typedef struct {
  /* Returns the object that the other functions get as `self`. It never runs in the builder. */
  void *(*open)(const mr_connector_context *context);
  /* Adds a list of records to a transaction, which begins with its first records. The transaction's name has at most 64
     letters, digits and hyphens, and is never used twice. */
  void (*write)(void *self, const char *transaction, mr_value records);
  /* Makes a transaction's records durable, but not visible. The checkpoint stores the result, a string or null, for
     `commit`. A sink that makes its records visible here, or earlier, delivers at least once. */
  mr_value (*prepare)(void *self, const char *transaction);
  /* Makes a prepared transaction visible, after its checkpoint has completed. The call may be repeated, also in another
     subtask, job or version of the code, and must then change nothing. */
  void (*commit)(void *self, const char *transaction, const char *prepared);
  /* Returns a list of the uncommitted transactions that the target holds, whoever has written them. */
  mr_value (*recover)(void *self);
  /* Discards an uncommitted transaction. The call may be repeated. */
  void (*abort)(void *self, const char *transaction);
  /* Called about once a second between the other calls, for keepalives. */
  void (*tick)(void *self);
} mr_sink_writer;

/* When to poll a split again: at once, after a wait, or never. */
typedef enum { MR_MORE, MR_IDLE, MR_FINISHED } mr_poll_status;

/* The result of a poll. */
typedef struct {
  /* A list. May be left out. */
  mr_value records;
  /* A string that says where to resume after these records. May be left out if there are none. */
  mr_value offset;
  /* MR_MORE without records or a new offset counts as MR_IDLE. */
  mr_poll_status status;
  /* How long an idle split rests; 0 leaves it to Millrace. */
  uint32_t wait_ms;
} mr_polled;

/* The functions of a source. Only `poll` is required. */
typedef struct {
  /* Returns the object that the other functions get as `self`. It also runs before each `splits`, but never in the
     builder. */
  void *(*open)(const mr_connector_context *context);
  /* Returns a list of all splits that there are now, as strings. Without this function, there is one split: "". */
  mr_value (*splits)(void *self);
  /* Reads the next records of a split. The offset is "" at its beginning. Otherwise the previous call has returned it,
     perhaps in another instance. Checkpoints wait for this function, so return MR_IDLE instead of waiting for long. */
  mr_polled (*poll)(void *self, const char *split, const char *offset);
  /* Says that the records before this offset will not be asked for again. A notice may be lost, and the next one then
     covers it. */
  void (*checkpointed)(void *self, const char *split, const char *offset);
  /* Returns the number of records after an offset, or a negative number if that is unknown. */
  int64_t (*backlog)(void *self, const char *split, const char *offset);
  /* Called about once a second between the other calls, also under backpressure, for keepalives. */
  void (*tick)(void *self);
} mr_source_reader;

/* The settings of a custom source or sink. All may be left out. */
typedef struct {
  /* Any value, such as an address from the arguments. The connector finds a copy in its context. */
  mr_value settings;
  /* A list with the names of the secrets that the connector may read. */
  mr_value secrets;
  /* For a source: whether all splits will finish. */
  bool bounded;
  /* For a source: how often the splits are listed; 0: once. */
  int64_t discovery_interval_ms;
} mr_custom_options;

/* Returns a sink for mr_write. `records` is MR_JSON, MR_TEXT or MR_BYTES. */
mr_connector mr_custom_sink(mr_sink_writer writer, mr_records records, mr_custom_options options);
/* Returns a source for mr_read. `records` is MR_JSON, MR_TEXT or MR_BYTES. */
mr_connector mr_custom_source(mr_source_reader reader, mr_records records, mr_custom_options options);

/* ---- TCP. An error fails the call, as mr_fail does. From then on these functions do nothing, and report a failure. ---- */

typedef struct mr_connection mr_connection;

/* Connects to a host and port that are granted to the tenant. Returns NULL after a failure. */
mr_connection *mr_dial(const char *host, int port);
/* Switches to TLS, and checks that the server's certificate names the host. `options` is null, or an object like the
   option `tls` in docs/connect/connectors.md. It is not available in a test's process. Returns false after a failure. */
bool mr_start_tls(mr_connection *connection, mr_value options);
/* Sends all bytes. Returns false after a failure. */
bool mr_send(mr_connection *connection, const void *bytes, size_t size);

/* The results of mr_receive that are no number of bytes. */
enum { MR_CLOSED = 0, MR_TIMED_OUT = -1, MR_FAILED = -2 };

/* Receives up to `size` bytes as soon as there are any, and returns their number. MR_CLOSED means that the peer has closed
   the connection. Neither that nor MR_TIMED_OUT fails the call. */
ptrdiff_t mr_receive(mr_connection *connection, void *bytes, size_t size, uint32_t timeout_ms);
/* Closes a connection and frees it, even after a failure. Ignores NULL. */
void mr_close(mr_connection *connection);

#ifdef __cplusplus
}
#endif
#endif
