/* The memory of a call, which is freed all at once. */
#include <stdio.h>
#include <stdlib.h>

#include "../internal.h"

void *mr_checked(void *memory) {
  if (!memory) {
    fputs("there is no memory left\n", stderr);
    abort();
  }
  return memory;
}

typedef struct block {
  struct block *next;
  size_t used, size;
  char data[];
} block;

enum { BLOCK_BYTES = 64 * 1024 };
static block *blocks;

void *mr_allocate(size_t size) {
  size = (size + 15) & ~(size_t)15;
  if (!blocks || blocks->size - blocks->used < size) {
    size_t bytes = size > BLOCK_BYTES ? size : BLOCK_BYTES;
    block *made = mr_checked(malloc(sizeof *made + bytes));
    *made = (block){blocks, 0, bytes};
    blocks = made;
  }
  void *memory = blocks->data + blocks->used;
  blocks->used += size;
  return memory;
}

void mr_release(void) {
  /* Keep the last block for the next call. */
  while (blocks && blocks->next) {
    block *next = blocks->next;
    free(blocks);
    blocks = next;
  }
  if (blocks) blocks->used = 0;
}
