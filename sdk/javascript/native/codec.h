/* The native reader, writer and copier. They handle plain data, and leave all else to the engine or the SDK, which therefore
   define the results and the error messages. */
#pragma once

#include "buffer.h"
#include "engine.h"

/* The name of a tag's only field, in UTF-8 (../tags.js). */
#define MR_MARKER "\xef\xb7\x90"

/* Maximum depth of a value, as in ../exact.js. */
#define MR_DEPTH_MAX 100

/* Like JSON.parse, for UTF-8 that is followed by a NUL. Returns JS_UNDEFINED if the text is invalid or too deep. */
JSValue mr_read(JSContext *context, const char *text, size_t length, bool *has_tags);

/* Like JSON.stringify. Returns false, and appends nothing, unless the value is plain. */
bool mr_write(JSContext *context, JSValueConst value, mr_buffer *out);

/* Must be called before the functions below, which ../codec.js describes. */
void mr_start_copier(JSContext *context);

JSValue mr_copy_plain(JSContext *context, JSValueConst value, int64_t values_max);
JSValue mr_clone(JSContext *context, JSValueConst frozen);
JSValue mr_freeze(JSContext *context, JSValueConst value, JSValueConst freeze_other);
JSValue mr_thaw(JSContext *context, JSValueConst frozen, JSValueConst read_tag, JSValueConst shared);
