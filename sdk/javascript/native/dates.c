/* Reads the usual ISO 8601 timestamps, which many jobs do for each record. ../runtime/date-text.js reads all other texts. */

#include "natives.h"

#define FRACTION_DIGITS_MAX 9
/* From 1 March of the year 0 to 1 January 1970. */
#define DAYS_BEFORE_EPOCH 719468

typedef struct {
  const char *at;
  const char *end;
  bool is_valid;
} cursor;

static bool take(cursor *in, char expected) {
  if (in->at == in->end || *in->at != expected) return false;
  in->at++;
  return true;
}

static bool has_digit(const cursor *in) { return in->at < in->end && *in->at >= '0' && *in->at <= '9'; }

static inline int read_number(cursor *in, int digits, int least, int most) {
  int number = 0;
  for (; digits > 0 && has_digit(in); digits--) number = number * 10 + (*in->at++ - '0');
  if (digits > 0 || number < least || number > most) in->is_valid = false;
  return number;
}

static inline int read_field(cursor *in, char separator, int least, int most) {
  if (!take(in, separator)) in->is_valid = false;
  return read_number(in, 2, least, most);
}

static int read_days_since_epoch(cursor *in) {
  int year = read_number(in, 4, 1000, 9999);
  int month = read_field(in, '-', 1, 12);
  int day = read_field(in, '-', 1, 31);

  /* If years start in March, the leap day comes last, and each five months have 153 days. */
  if (month < 3) year--;
  int day_of_year = (153 * ((month + 9) % 12) + 2) / 5 + day - 1;
  return year * 365 + year / 4 - year / 100 + year / 400 + day_of_year - DAYS_BEFORE_EPOCH;
}

static int read_fraction_ms(cursor *in) {
  if (!take(in, '.')) return 0;
  if (!has_digit(in)) in->is_valid = false;

  int ms = 0;
  int weight = 100;
  for (int digits = 0; digits < FRACTION_DIGITS_MAX && has_digit(in); digits++) {
    ms += weight * (*in->at++ - '0');
    weight /= 10;
  }
  return ms;
}

/* The caller shifts a local time. */
static int read_offset_minutes(cursor *in) {
  if (in->at == in->end || take(in, 'Z')) return 0;

  char sign = *in->at == '-' ? '-' : '+';
  int hours = read_field(in, sign, 0, 23);
  int minutes = hours * 60 + read_field(in, ':', 0, 59);
  return sign == '-' ? -minutes : minutes;
}

static int read_time_ms(cursor *in) {
  if (in->at == in->end) return 0;

  int hour = read_field(in, *in->at == ' ' ? ' ' : 'T', 0, 23);
  int minute = read_field(in, ':', 0, 59);
  int second = read_field(in, ':', 0, 59);
  int ms = read_fraction_ms(in);
  int offset = read_offset_minutes(in);
  return ((hour * 60 + minute - offset) * 60 + second) * 1000 + ms;
}

MR_NATIVE(parse_iso_time) {
  if (JS_VALUE_GET_TAG(arguments[0]) != JS_TAG_STRING) return JS_UNDEFINED;
  mr_characters text = mr_characters_of(arguments[0]);
  if (text.is_wide) return JS_UNDEFINED;

  cursor in = {text.data, (const char *)text.data + text.length, true};
  int64_t days = read_days_since_epoch(&in);
  int64_t ms = days * 86400000 + read_time_ms(&in);
  return in.is_valid && in.at == in.end ? JS_NewInt64(context, ms) : JS_UNDEFINED;
}

void mr_add_dates(JSContext *context, JSValueConst natives) {
  mr_add_native(context, natives, "parseIsoTime", parse_iso_time, 1);
}
