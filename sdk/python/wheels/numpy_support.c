/* What NumPy needs of exceptions, which the runtime's libraries lack. */
#include <stdio.h>
#include <stdlib.h>

void *__cxa_allocate_exception(size_t bytes) { return malloc(bytes); }

void __cxa_throw(void *exception, void *type, void (*destroy)(void *)) {
  (void)exception, (void)type, (void)destroy;
  fputs("NumPy has thrown a C++ exception, which its build for WASI cannot catch\n", stderr);
  abort();
}

/* WebAssembly has no flags for floating-point exceptions. NumPy also raises them itself, and reports a singular matrix or an
   integer's division by zero that way. One module raises a flag and another tests it, so the linker has to share this. */
__attribute__((weak)) int numpy_flags;

/* Each module calls its own functions, and not those of the C library. */
#define HIDDEN __attribute__((visibility("hidden")))

HIDDEN int feraiseexcept(int flags) {
  numpy_flags |= flags;
  return 0;
}

HIDDEN int feclearexcept(int flags) {
  numpy_flags &= ~flags;
  return 0;
}

HIDDEN int fetestexcept(int flags) { return numpy_flags & flags; }
