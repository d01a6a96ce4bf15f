/* Gives the event loop (../runtime/loop.js) control of the engine's microtasks. */

#include "natives.h"

static JSValue rejection_listener;

static void track_rejection(JSContext *context, JSValueConst promise, JSValueConst reason, bool is_handled, void *unused) {
  JSValueConst arguments[] = {promise, reason, JS_NewBool(context, is_handled)};
  JSValue result = JS_Call(context, rejection_listener, JS_UNDEFINED, 3, arguments);
  /* The engine expects no exception here. The listener fails only if the stack or the memory is full. */
  JS_FreeValue(context, JS_IsException(result) ? JS_GetException(context) : result);
}

MR_NATIVE(on_rejection) {
  rejection_listener = JS_DupValue(context, arguments[0]);
  JS_SetHostPromiseRejectionTracker(JS_GetRuntime(context), track_rejection, NULL);
  return JS_UNDEFINED;
}

MR_NATIVE(run_microtasks) {
  for (;;) {
    JSContext *job_context;
    int outcome = JS_ExecutePendingJob(JS_GetRuntime(context), &job_context);
    if (outcome < 0) return JS_EXCEPTION;
    if (outcome == 0) return JS_UNDEFINED;
  }
}

void mr_add_jobs(JSContext *context, JSValueConst natives) {
  mr_add_native(context, natives, "onRejection", on_rejection, 1);
  mr_add_native(context, natives, "runMicrotasks", run_microtasks, 0);
}
