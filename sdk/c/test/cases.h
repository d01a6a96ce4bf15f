/* The applications that the tests run. The argument --case selects one. */
#ifndef CASES_H
#define CASES_H

#include "../millrace.h"

void describe_words(const mr_args *args);
void describe_operators(const mr_args *args);
/* Describes one of the small applications, which read the JSON source `in` and write the text sink `out`. */
void describe_small(const char *name);
/* Adds the operators of a case in features.c to a stream. Returns false if there is no such case. */
bool describe_feature(const char *name, mr_stream *stream);

/* Checks custom sources and sinks, and returns the number of failures. */
int check_connectors(void);

#endif
