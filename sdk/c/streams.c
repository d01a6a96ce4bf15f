/* Streams. The application's calls add steps to a plan for the core (sdk/core/src/plan.rs).
   Build commands name this file, so they stay valid when the folder gets another one. */
#include "streams/arguments.c"
#include "streams/connectors.c"
#include "streams/custom.c"
#include "streams/kafka.c"
#include "streams/keyed.c"
#include "streams/plain.c"
#include "streams/plan.c"
#include "streams/windows.c"
