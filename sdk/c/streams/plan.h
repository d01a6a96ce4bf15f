/* How the functions of the API add steps to the plan. */
#ifndef MILLRACE_PLAN_H
#define MILLRACE_PLAN_H

#include "../internal.h"

struct mr_args {
  mr_value given;
  /* The names that the application has read. */
  mr_buffer *asked;
};

/* The `function` of a keyed stream whose records all have the key null. */
enum { MR_ALL_KEYS = -2 };

/* Returns a stream whose readers each get a step of this kind before them. Takes over the buffer. */
mr_stream mr_route(const char *kind, mr_buffer members);
/* Returns the step that a new reader of a stream reads. It may add one, so call it before mr_begin_step. */
int mr_input(mr_stream records);
void mr_put_keyed(mr_buffer *out, const char *name, mr_keyed_stream records);

/* Adds a step. The caller writes its members to the buffer, and then gets its stream from mr_last_step. */
mr_buffer *mr_begin_step(const char *kind);
/* Like mr_begin_step, and writes the step's input as its first member. */
mr_buffer *mr_begin_after(const char *kind, mr_stream records);
mr_buffer *mr_begin_keyed(const char *kind, mr_keyed_stream records);
mr_buffer *mr_begin_both(const char *kind, mr_keyed_stream first, mr_keyed_stream second);
mr_stream mr_last_step(void);
/* Writes the last step's function, and returns its stream. */
mr_stream mr_end_with(mr_function function);

/* Writes a further member; NULL is null. */
void mr_put_member(mr_buffer *out, const char *name, const char *text);
const char *mr_records_name(mr_records records);
/* Returns an empty object in place of options that were left out. */
mr_value mr_options(mr_value options);

#endif
