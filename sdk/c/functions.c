/* Calls an application's functions for many records at once. sdk/core/src/functions.rs describes inputs and outputs.
   Build commands name this file, so they stay valid when the folder gets another one. */
#include "functions/calls.c"
#include "functions/context.c"
#include "functions/custom.c"
#include "functions/events.c"
#include "functions/outside.c"
#include "functions/start.c"
#include "functions/states.c"
#include "functions/triggers.c"
