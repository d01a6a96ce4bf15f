/* Converts between strings and bytes, for ../runtime/encoding.js and `Buffer`. */
#pragma once

#include "natives.h"

void mr_add_encodings(JSContext *context, JSValueConst natives);
