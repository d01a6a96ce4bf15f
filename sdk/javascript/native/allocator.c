/* The engine's allocator: libc's, with the size of each block stored in front of it.

   The engine adds a block's size to a total when it allocates the block, and subtracts the size when it frees it. So the size
   must not change in between. That of `malloc_usable_size` does: wasi-libc's emmalloc aligns a new block by enlarging the one
   before it. The total would shrink, which delays the collection of cycles, until the engine aborts at zero. */

#include "natives.h"

/* The engine needs its blocks aligned to eight bytes. */
typedef struct {
  _Alignas(8) size_t size;
} header;

static header *header_of(const void *block) { return block ? (header *)block - 1 : NULL; }

static void *reallocate(void *unused, void *block, size_t size) {
  if (size > SIZE_MAX - sizeof(header)) return NULL;

  header *start = realloc(header_of(block), sizeof(header) + size);
  if (!start) return NULL;

  start->size = size;
  return start + 1;
}

static void *allocate(void *unused, size_t size) { return reallocate(NULL, NULL, size); }

/* The engine has checked the product for overflow. */
static void *allocate_zeros(void *unused, size_t count, size_t size) {
  void *block = allocate(NULL, count * size);
  return block ? memset(block, 0, count * size) : NULL;
}

static void release(void *unused, void *block) { free(header_of(block)); }

static size_t size_of(const void *block) { return block ? header_of(block)->size : 0; }

const JSMallocFunctions mr_allocator = {allocate_zeros, allocate, release, reallocate, size_of};
