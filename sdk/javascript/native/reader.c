/* Reads JSON straight from UTF-8. Each object and array is allocated once, at its final size.

   Functions return JS_UNDEFINED for invalid text. The NUL after the text is part of no token, so it ends every loop. */

#include "codec.h"
#include "cutils.h"
#include "dtoa.h"

/* A double holds every integer of this many digits exactly. */
#define EXACT_DIGITS_MAX 15

typedef struct {
  JSContext *context;
  const char *at;
  const char *end;
  bool has_tags;
} reader;

/* The UTF-8 between a string's quotes, without escapes. */
typedef struct {
  const char *data;
  size_t length;
  bool is_ascii;
} string_token;

/* Stacks of the JSValues and JSAtoms of all unfinished objects and arrays. */
static mr_buffer values, names;
static mr_buffer unescaped;

static JSValue read_value(reader *in, int depth);

static bool is_failure(JSValue value) { return JS_IsUndefined(value) || JS_IsException(value); }

static bool is_digit(char byte) { return byte >= '0' && byte <= '9'; }

/* Skips white space, and returns the next byte. */
static inline char peek(reader *in) {
  if ((uint8_t)*in->at <= ' ') in->at += strspn(in->at, " \t\n\r");
  return *in->at;
}

static inline bool take(reader *in, char expected) {
  if (peek(in) != expected) return false;
  in->at++;
  return true;
}

/* Finds the first quote, backslash, control character or byte beyond ASCII. Tests eight bytes at a time. */
static inline const char *skip_ordinary(const char *at, const char *end) {
  const uint64_t ones = 0x0101010101010101;
  for (; end - at >= 8; at += 8) {
    uint64_t bytes;
    memcpy(&bytes, at, 8);
    uint64_t quotes = (bytes ^ (ones * '"')) - ones;
    uint64_t backslashes = (bytes ^ (ones * '\\')) - ones;
    uint64_t controls = bytes - ones * ' ';
    uint64_t found = (quotes | backslashes | controls | bytes) & (ones * 0x80);
    if (found) return at + ctz64(found) / 8;
  }

  while ((int8_t)*at >= ' ' && *at != '"' && *at != '\\') at++;
  return at;
}

/* Reads what follows a backslash. Returns the UTF-16 unit, or -1. */
static int read_escape(reader *in) {
  char letter = *in->at++;
  switch (letter) {
    case '"': case '\\': case '/': return letter;
    case 'b': return '\b';
    case 'f': return '\f';
    case 'n': return '\n';
    case 'r': return '\r';
    case 't': return '\t';
    case 'u': break;
    default: return -1;
  }

  int unit = 0;
  for (int count = 0; count < 4; count++) {
    int digit = from_hex(*in->at++);
    if (digit < 0) return -1;
    unit = unit * 16 + digit;
  }
  return unit;
}

/* The halves of an escaped surrogate pair are encoded one by one, which the engine accepts. */
static bool read_unusual_string(reader *in, string_token *token) {
  unescaped.length = 0;
  for (;;) {
    const char *start = in->at;
    in->at = skip_ordinary(start, in->end);
    while ((uint8_t)*in->at >= 0x80) in->at++;
    mr_append(&unescaped, start, in->at - start);

    if (*in->at == '"') break;
    if ((uint8_t)*in->at < ' ') return false;
    if (*in->at != '\\') continue;

    in->at++;
    int unit = read_escape(in);
    if (unit < 0) return false;
    size_t length = utf8_encode((uint8_t *)mr_reserve(&unescaped, UTF8_CHAR_LEN_MAX), unit);
    unescaped.length += length;
  }

  in->at++;
  *token = (string_token){unescaped.data, unescaped.length, false};
  return true;
}

/* Starts after the opening quote. */
static inline bool read_string_token(reader *in, string_token *token) {
  const char *stop = skip_ordinary(in->at, in->end);
  if (*stop != '"') return read_unusual_string(in, token);

  *token = (string_token){in->at, stop - in->at, true};
  in->at = stop + 1;
  return true;
}

static JSValue read_string(reader *in) {
  string_token token;
  if (!read_string_token(in, &token)) return JS_UNDEFINED;
  if (token.is_ascii) return mr_new_ascii_string(in->context, token.data, token.length);
  return JS_NewStringLen(in->context, token.data, token.length);
}

/* Reads a name and its colon. Returns JS_ATOM_NULL after a failure. */
static JSAtom read_name(reader *in) {
  if (!take(in, '"')) return JS_ATOM_NULL;

  const char *start = in->at;
  string_token token;
  if (!read_string_token(in, &token) || !take(in, ':')) return JS_ATOM_NULL;
  /* JS_NewAtomLen would confuse other text with Latin-1. */
  if (token.is_ascii) return JS_NewAtomLen(in->context, token.data, token.length);

  if (strncmp(start, MR_MARKER, strlen(MR_MARKER)) == 0) in->has_tags = true;
  JSValue string = JS_NewStringLen(in->context, token.data, token.length);
  if (JS_IsException(string)) return JS_ATOM_NULL;

  JSAtom name = JS_ValueToAtom(in->context, string);
  JS_FreeValue(in->context, string);
  return name;
}

/* Appends digits to a number, which may overflow. Returns how many there were. */
static inline size_t read_digits(reader *in, uint64_t *number) {
  const char *start = in->at;
  const char *at = start;
  for (; is_digit(*at); at++) *number = *number * 10 + (*at - '0');
  in->at = at;
  return at - start;
}

static JSValue read_number(reader *in) {
  static const double powers_of_ten[] = {1, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14};
  const char *start = in->at;
  bool is_negative = take(in, '-');
  bool starts_with_zero = *in->at == '0';

  uint64_t digits = 0;
  size_t whole_count = read_digits(in, &digits);
  if (whole_count == 0 || (starts_with_zero && whole_count > 1)) return JS_UNDEFINED;

  size_t fraction_count = 0;
  if (*in->at == '.') {
    in->at++;
    fraction_count = read_digits(in, &digits);
    if (fraction_count == 0) return JS_UNDEFINED;
  }

  if (*in->at == 'e' || *in->at == 'E') {
    in->at++;
    if (*in->at == '+' || *in->at == '-') in->at++;
    if (read_digits(in, &digits) == 0) return JS_UNDEFINED;
  } else if (whole_count + fraction_count <= EXACT_DIGITS_MAX) {
    if (fraction_count == 0 && !is_negative) return JS_NewInt64(in->context, digits);

    /* Both operands are exact, so the quotient is correctly rounded. */
    double magnitude = (double)digits / powers_of_ten[fraction_count];
    return JS_NewNumber(in->context, is_negative ? -magnitude : magnitude);
  }

  JSATODTempMem memory;
  return JS_NewNumber(in->context, js_atod(start, NULL, 10, 0, &memory));
}

static inline JSValue read_word(reader *in, const char *word, JSValue value) {
  size_t length = strlen(word);
  if ((size_t)(in->end - in->at) < length || memcmp(in->at, word, length) != 0) return JS_UNDEFINED;
  in->at += length;
  return value;
}

/* Removes the last bytes of a stack, and returns their address. */
static void *pop(mr_buffer *stack, size_t length) {
  stack->length -= length;
  return stack->data + stack->length;
}

static JSValue read_array(reader *in, int depth) {
  if (take(in, ']')) return JS_NewArray(in->context);

  uint32_t count = 0;
  do {
    JSValue item = read_value(in, depth);
    if (is_failure(item)) return item;
    mr_append(&values, &item, sizeof item);
    count++;
  } while (take(in, ','));

  if (!take(in, ']')) return JS_UNDEFINED;
  return JS_NewArrayFrom(in->context, count, pop(&values, count * sizeof(JSValue)));
}

static JSValue read_object(reader *in, int depth) {
  if (take(in, '}')) return JS_NewObject(in->context);

  uint32_t count = 0;
  do {
    JSAtom name = read_name(in);
    if (name == JS_ATOM_NULL) return JS_HasException(in->context) ? JS_EXCEPTION : JS_UNDEFINED;
    mr_append(&names, &name, sizeof name);

    JSValue field = read_value(in, depth);
    if (is_failure(field)) return field;
    mr_append(&values, &field, sizeof field);
    count++;
  } while (take(in, ','));

  if (!take(in, '}')) return JS_UNDEFINED;
  JSAtom *own_names = pop(&names, count * sizeof(JSAtom));
  JSValue object = mr_new_object(in->context, count, own_names, pop(&values, count * sizeof(JSValue)));
  for (uint32_t at = 0; at < count; at++) JS_FreeAtom(in->context, own_names[at]);
  return object;
}

static JSValue read_value(reader *in, int depth) {
  if (depth > MR_DEPTH_MAX) return JS_UNDEFINED;

  switch (peek(in)) {
    case '"': in->at++; return read_string(in);
    case '[': in->at++; return read_array(in, depth + 1);
    case '{': in->at++; return read_object(in, depth + 1);
    case 't': return read_word(in, "true", JS_TRUE);
    case 'f': return read_word(in, "false", JS_FALSE);
    case 'n': return read_word(in, "null", JS_NULL);
    default: return read_number(in);
  }
}

JSValue mr_read(JSContext *context, const char *text, size_t length, bool *has_tags) {
  reader in = {context, text, text + length, false};
  JSValue value = read_value(&in, 0);
  if (!is_failure(value) && (peek(&in) != '\0' || in.at != in.end)) {
    JS_FreeValue(context, value);
    value = JS_UNDEFINED;
  }

  /* Only a failure leaves anything on the stacks. */
  while (values.length > 0) JS_FreeValue(context, *(JSValue *)pop(&values, sizeof(JSValue)));
  while (names.length > 0) JS_FreeAtom(context, *(JSAtom *)pop(&names, sizeof(JSAtom)));
  mr_clear(&values);
  mr_clear(&names);
  mr_clear(&unescaped);

  *has_tags = in.has_tags;
  return value;
}
