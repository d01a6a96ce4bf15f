/* UTF-8, the only encoding that can leave a component. */
#include "../internal.h"

size_t mr_character_bytes(const char *text, size_t length) {
  const unsigned char *at = (const unsigned char *)text;
  if (*at < 0x80) return 1;
  size_t size = *at < 0xe0 ? 2 : *at < 0xf0 ? 3 : 4;
  if (*at < 0xc2 || *at > 0xf4 || size > length) return 0;
  /* These bounds rule out overlong forms, surrogates, and what lies beyond U+10FFFF. */
  if (at[1] < (*at == 0xe0 ? 0xa0 : *at == 0xf0 ? 0x90 : 0x80)) return 0;
  if (at[1] > (*at == 0xed ? 0x9f : *at == 0xf4 ? 0x8f : 0xbf)) return 0;
  for (size_t next = 2; next < size; next++) {
    if ((at[next] & 0xc0) != 0x80) return 0;
  }
  return size;
}

char *mr_put_character(char *out, unsigned c) {
  if (c < 0x80) {
    *out++ = (char)c;
  } else if (c < 0x800) {
    *out++ = (char)(0xc0 | c >> 6);
    *out++ = (char)(0x80 | (c & 0x3f));
  } else if (c < 0x10000) {
    *out++ = (char)(0xe0 | c >> 12);
    *out++ = (char)(0x80 | (c >> 6 & 0x3f));
    *out++ = (char)(0x80 | (c & 0x3f));
  } else {
    *out++ = (char)(0xf0 | c >> 18);
    *out++ = (char)(0x80 | (c >> 12 & 0x3f));
    *out++ = (char)(0x80 | (c >> 6 & 0x3f));
    *out++ = (char)(0x80 | (c & 0x3f));
  }
  return out;
}

bool mr_check_utf8(mr_str text) {
  for (size_t at = 0, size; at < text.length; at += size) {
    size = mr_character_bytes(text.data + at, text.length - at);
    if (size) continue;
    mr_fail("a string is not valid UTF-8 at byte %zu (0x%02x); use mr_bytes, or cut strings between characters", at,
            (unsigned char)text.data[at]);
    return false;
  }
  return true;
}
