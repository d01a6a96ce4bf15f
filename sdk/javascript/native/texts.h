/* Named texts: the libraries, modules and locales that an instance reads only if it uses them. */
#pragma once

#include "natives.h"

/* Takes ownership of the content. Returns false if the table is full or the name is too long. */
bool mr_keep_text(const char *name, const char *content);

void mr_add_texts(JSContext *context, JSValueConst natives);
