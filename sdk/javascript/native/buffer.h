/* A growing list of bytes. A lack of memory traps, and the host then reports the instance's limit. */
#pragma once

#include <stdint.h>
#include <stdlib.h>
#include <string.h>

/* A buffer that is larger than this is freed after each use. */
#define MR_IDLE_BYTES_MAX (256 * 1024)

typedef struct {
  char *data;
  size_t length;
  size_t capacity;
} mr_buffer;

/* Makes room for more bytes, and returns their address. The caller adds those that it has written to `length`. */
static inline char *mr_reserve(mr_buffer *buffer, size_t more) {
  if (buffer->capacity - buffer->length <= more) {
    if (more >= SIZE_MAX / 2 - buffer->length) abort();
    size_t needed = buffer->length + more + 1;
    buffer->capacity = needed + needed / 2;
    buffer->data = realloc(buffer->data, buffer->capacity);
    if (!buffer->data) abort();
  }
  return buffer->data + buffer->length;
}

static inline void mr_append(mr_buffer *buffer, const void *data, size_t length) {
  memcpy(mr_reserve(buffer, length), data, length);
  buffer->length += length;
}

static inline void mr_append_byte(mr_buffer *buffer, char byte) { mr_append(buffer, &byte, 1); }

static inline void mr_clear(mr_buffer *buffer) {
  buffer->length = 0;
  if (buffer->capacity <= MR_IDLE_BYTES_MAX) return;

  free(buffer->data);
  *buffer = (mr_buffer){0};
}
