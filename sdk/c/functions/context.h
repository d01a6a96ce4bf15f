/* What the SDK knows during one call of the core. */
#ifndef MILLRACE_CONTEXT_H
#define MILLRACE_CONTEXT_H

#include "../internal.h"

/* A key that occurs in a call, and the key's state. */
typedef struct {
  mr_value key, state;
  /* Stands for the key in requests about named states. */
  mr_value handle;
  /* Holds the state once a function has set it, since values do not outlast their record. */
  char *owned;
  bool is_written;
} keyed;

typedef struct {
  char *name;
  mr_accumulator kind;
  double number;
  long count;
} accumulated;

enum { ACCUMULATORS_MAX = 32 };

/* The text of an answer to a request. */
typedef struct held {
  struct held *next;
  char *json;
} held;

struct mr_context {
  const mr_function *function;
  mr_buffer *out;
  /* Whether anything was emitted for the current record. */
  bool has_emitted;
  mr_value timestamp;
  /* The current key and its position in the call; NULL if the record has none. */
  keyed *key;
  int place;
  /* Whether the current record was broadcast. */
  bool is_broadcast;
  /* For each named state, what stands for it in requests. */
  mr_value handles;
  /* The answers that the function has got for the current record. */
  held *answers;
  mr_buffer timers;
  /* Whether the current event is a timer, and its clock. */
  bool is_timer;
  mr_clock clock;
  /* If set, the call has to end before a timer at `stop_at`, because a handler has changed what fires from then on. */
  bool has_stop;
  int64_t stop_at;
  int64_t watermark, now;
  accumulated accumulators[ACCUMULATORS_MAX];
  int accumulator_count;
};

/* Writes the accumulators: the last field in the reply of a function that has a context. Frees their names. */
void mr_put_accumulated(mr_context *context);
/* Frees the answers for a record. Each may hold a whole state, so a call cannot keep those of all its records. */
void mr_free_answers(mr_context *context);
/* Calls a function that has keys, or two inputs. */
void mr_call_events(const mr_function *function, mr_value given, mr_buffer *out);
void mr_call_trigger(const mr_function *function, mr_value given, mr_buffer *out);
void mr_call_open(const mr_function *function, mr_value given, mr_buffer *out);
void mr_call_check(const mr_function *function, mr_value given, mr_buffer *out);
/* Reads a watermark as the core writes it. */
int64_t mr_watermark_of(mr_value text);

#endif
