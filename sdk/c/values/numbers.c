/* Reads numbers. */
#include <errno.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "../internal.h"

/* Fast path for integers that are too short to overflow 64 bits. Returns false for other values. */
static bool read_short(mr_value value, int64_t *number) {
  enum { DIGITS_MAX = 18 };
  bool is_negative = value.length && *value.json == '-';
  size_t at = is_negative;
  if (at == value.length || value.length - at > DIGITS_MAX) return false;
  int64_t read = 0;
  for (; at < value.length; at++) {
    if (value.json[at] < '0' || value.json[at] > '9') return false;
    read = 10 * read + (value.json[at] - '0');
  }
  *number = is_negative ? -read : read;
  return true;
}

/* Returns whether a double agrees with every digit of the number from which it was read. */
static bool has_digits_of(double real, mr_value value) {
  enum { POINT_AND_EXPONENT_BYTES = 8 };
  char *digits = mr_allocate(value.length);
  size_t count = 0;
  for (size_t at = 0; at < value.length && value.json[at] != 'e' && value.json[at] != 'E'; at++) {
    if (value.json[at] >= (count ? '0' : '1') && value.json[at] <= '9') digits[count++] = value.json[at];
  }
  if (!count) return true;
  char *printed = mr_allocate(count + POINT_AND_EXPONENT_BYTES);
  snprintf(printed, count + POINT_AND_EXPONENT_BYTES, "%.*e", (int)count - 1, fabs(real));
  return *printed == *digits && !memcmp(printed + 2, digits + 1, count - 1);
}

int64_t mr_as_integer(mr_value value) {
  int64_t whole;
  if (read_short(value, &whole)) return whole;
  if (mr_is_null(value)) return 0;
  char *end;
  errno = 0;
  long long number = strtoll(value.json, &end, 10);
  if (end == value.json + value.length && value.length && errno != ERANGE) return number;
  double real = strtod(value.json, &end);
  if (end != value.json + value.length || !value.length || real != floor(real)) mr_refuse("a whole number", value);
  else if (real < -0x1p63 || real >= 0x1p63) mr_refuse("a whole number that fits in int64_t", value);
  else if (!has_digits_of(real, value)) mr_refuse("a whole number that needs no rounding", value);
  else return (int64_t)real;
  return 0;
}

double mr_as_number(mr_value value) {
  if (mr_is_null(value)) return 0;
  char *end;
  double number = strtod(value.json, &end);
  if (end == value.json + value.length && value.length) return number;
  mr_refuse("a number", value);
  return 0;
}
