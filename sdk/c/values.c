/* JSON values. They are kept as text, and parsed only where they are read.
   Build commands name this file, so they stay valid when the folder gets another one. */
#include "values/bytes.c"
#include "values/failure.c"
#include "values/lasting.c"
#include "values/memory.c"
#include "values/numbers.c"
#include "values/reading.c"
#include "values/utf8.c"
#include "values/writing.c"
