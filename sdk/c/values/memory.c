/* The memory of values, which is freed in bulk between records. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "../internal.h"

void *mr_checked(void *memory) {
  if (!memory) {
    fputs("there is no memory left\n", stderr);
    abort();
  }
  return memory;
}

enum { BLOCK_BYTES = 64 * 1024, ALIGNMENT = _Alignof(max_align_t) };

typedef struct mr_block {
  struct mr_block *next;
  size_t used, size;
  _Alignas(max_align_t) char data[];
} block;

static block *blocks;
static size_t allocated_bytes;

void *mr_allocate(size_t size) {
  /* Rounding up would wrap around. */
  if (size > SIZE_MAX - BLOCK_BYTES) mr_checked(NULL);
  size = (size + ALIGNMENT - 1) / ALIGNMENT * ALIGNMENT;
  if (!blocks || blocks->size - blocks->used < size) {
    size_t bytes = size > BLOCK_BYTES ? size : BLOCK_BYTES;
    block *made = mr_checked(malloc(sizeof *made + bytes));
    *made = (block){blocks, 0, bytes};
    blocks = made;
  }
  void *memory = blocks->data + blocks->used;
  blocks->used += size;
  allocated_bytes += size;
  return memory;
}

mr_mark mr_memory_mark(void) { return (mr_mark){blocks, blocks ? blocks->used : 0, allocated_bytes}; }

static void release_to(const mr_mark *mark) {
  /* The oldest block stays, so that a small call needs no malloc. */
  while (blocks != mark->block && blocks->next) {
    block *next = blocks->next;
    free(blocks);
    blocks = next;
  }
  if (blocks) blocks->used = mark->used;
  allocated_bytes = mark->allocated_bytes;
}

void mr_release(void) { release_to(&(mr_mark){0}); }

char *mr_copy_of(mr_value value) {
  char *json = mr_checked(malloc(value.length + 1));
  memcpy(json, value.json, value.length);
  json[value.length] = 0;
  return json;
}

void mr_release_since(const mr_mark *mark, mr_value *kept) {
  /* Waits until there is more to free than to move, so that a large value is not copied for every record. */
  if (allocated_bytes - mark->allocated_bytes < BLOCK_BYTES / 2 + (kept ? 2 * kept->length : 0)) return;
  char *copy = kept ? mr_copy_of(*kept) : NULL;
  release_to(mark);
  if (kept) kept->json = mr_c_string((mr_str){copy, kept->length});
  free(copy);
}
