//! The syntax of JSON.
//!
//! Invariant: the position only moves past ASCII bytes and whole strings, so it is always at a character's boundary.

use std::borrow::Cow;

use crate::limits::DEPTH_MAX;

/// Maximum length of a value in an error, in characters.
const SHOWN_CHARS_MAX: usize = 80;

/// `D` is what its caller has to know about the spelling of values.
pub struct Reader<'a, D = ()> {
    text: &'a str,
    pub position: usize,
    pub dialect: D,
    /// Whether it refuses what Flink takes: a control character in a string, and half a surrogate pair.
    is_strict: bool,
}

impl<'a> Reader<'a> {
    pub fn strict(text: &'a str) -> Self {
        Self { is_strict: true, ..Self::new(text, ()) }
    }
}

impl<'a, D> Reader<'a, D> {
    pub fn new(text: &'a str, dialect: D) -> Self {
        Self { text, position: 0, dialect, is_strict: false }
    }

    #[inline]
    pub fn rest(&self) -> &'a [u8] {
        &self.text.as_bytes()[self.position..]
    }

    /// Returns the next byte that is not white space.
    #[inline]
    pub fn peek(&mut self) -> Option<u8> {
        loop {
            match self.text.as_bytes().get(self.position) {
                Some(b' ' | b'\t' | b'\r' | b'\n') => self.position += 1,
                byte => return byte.copied(),
            }
        }
    }

    #[inline]
    pub fn eat(&mut self, byte: u8) -> bool {
        let is_next = self.peek() == Some(byte);
        self.position += usize::from(is_next);
        is_next
    }

    pub fn eat_null(&mut self) -> bool {
        let is_next = self.peek() == Some(b'n') && self.rest().starts_with(b"null");
        self.position += 4 * usize::from(is_next);
        is_next
    }

    #[inline(always)]
    pub fn expect(&mut self, byte: u8) -> Result<(), String> {
        if self.eat(byte) { Ok(()) } else { Err(self.expected_byte(byte)) }
    }

    pub fn end(&mut self) -> Result<(), String> {
        self.peek().map_or(Ok(()), |_| Err(self.expected("the end")))
    }

    #[cold]
    fn expected_byte(&self, byte: u8) -> String {
        self.expected(&format!("'{}'", char::from(byte)))
    }

    #[cold]
    pub fn expected(&self, what: &str) -> String {
        format!(
            "expected {what} at byte {} of the JSON, but found {}",
            self.position,
            shown(&self.text[self.position..])
        )
    }

    pub fn string(&mut self) -> Result<Cow<'a, str>, String> {
        self.expect(b'"')?;
        let mut unescaped = String::new();
        loop {
            let rest = self.rest();
            let length = memchr::memchr2(b'"', b'\\', rest).ok_or_else(|| self.expected("a terminated string"))?;
            let piece = &self.text[self.position..self.position + length];
            if self.is_strict && piece.bytes().fold(false, |any, byte| any | (byte < b' ')) {
                return Err(self.expected("a string without control characters"));
            }
            self.position += length + 1;
            if rest[length] == b'"' {
                return Ok(if unescaped.is_empty() { Cow::Borrowed(piece) } else { Cow::Owned(unescaped + piece) });
            }
            let is_whole = |(letter, _): &_| !self.is_strict || *letter != '?' || self.rest()[1..].starts_with(b"003");
            let escape = json_escape(self.rest()).filter(is_whole);
            let (letter, length) =
                escape.ok_or_else(|| self.expected("a valid escape sequence that is not half of a surrogate pair"))?;
            self.position += length;
            unescaped.push_str(piece);
            unescaped.push(letter);
        }
    }

    /// Reads a number, a boolean or null.
    pub fn word(&mut self) -> Result<&'a str, String> {
        let rest = self.rest();
        let digits = |from: usize| {
            let count = rest[from..].iter().take_while(|byte| byte.is_ascii_digit()).count();
            (count > 0).then_some(from + count)
        };
        let number = || {
            let mut end = digits(usize::from(rest.first() == Some(&b'-')))?;
            if rest.get(end) == Some(&b'.') {
                end = digits(end + 1)?;
            }
            if matches!(rest.get(end), Some(b'e' | b'E')) {
                end = digits(end + 1 + usize::from(matches!(rest.get(end + 1), Some(b'+' | b'-'))))?;
            }
            Some(end)
        };
        let keyword = || ["true", "false", "null"].into_iter().find(|word| rest.starts_with(word.as_bytes()));
        let length = number().or_else(|| keyword().map(str::len)).ok_or_else(|| self.expected("a value"))?;
        self.position += length;
        Ok(&self.text[self.position - length..self.position])
    }

    /// Calls `read` before each element of an array.
    pub fn elements(&mut self, read: &mut dyn FnMut(&mut Self) -> Result<(), String>) -> Result<(), String> {
        self.sequence(*b"[]", read)
    }

    /// Calls `read` with each name of an object, before its value.
    pub fn members(&mut self, mut read: impl FnMut(&mut Self, &str) -> Result<(), String>) -> Result<(), String> {
        self.sequence(*b"{}", &mut |reader| {
            let name = reader.string()?;
            reader.expect(b':')?;
            read(reader, &name)
        })
    }

    /// Calls `read` before each item between these brackets.
    pub fn sequence(
        &mut self,
        [open, close]: [u8; 2],
        read: &mut dyn FnMut(&mut Self) -> Result<(), String>,
    ) -> Result<(), String> {
        self.expect(open)?;
        if self.eat(close) {
            return Ok(());
        }
        loop {
            read(self)?;
            if !self.eat(b',') {
                return self.expect(close);
            }
        }
    }

    /// Checks the next value, and returns its JSON.
    pub fn skip(&mut self) -> Result<&'a str, String> {
        self.peek();
        let start = self.position;
        self.skip_levels(DEPTH_MAX)?;
        Ok(&self.text[start..self.position])
    }

    fn skip_levels(&mut self, levels: usize) -> Result<(), String> {
        match self.peek() {
            Some(b'[' | b'{') if levels == 0 => Err(format!("the JSON has more than {DEPTH_MAX} levels")),
            Some(b'[') => self.elements(&mut |reader| reader.skip_levels(levels - 1)),
            Some(b'{') => self.members(|reader, _| reader.skip_levels(levels - 1)),
            Some(b'"') => self.string().map(drop),
            _ => self.word().map(drop),
        }
    }
}

/// Returns the character that follows a backslash, and the length of its escape.
pub fn json_escape(bytes: &[u8]) -> Option<(char, usize)> {
    let unit = |bytes: &[u8]| {
        bytes.get(..4)?.iter().try_fold(0, |unit, digit| Some(unit * 16 + char::from(*digit).to_digit(16)? as u16))
    };
    let letter = match bytes.first()? {
        byte @ (b'"' | b'\\' | b'/') => char::from(*byte),
        b'b' => '\u{8}',
        b'f' => '\u{c}',
        b'n' => '\n',
        b'r' => '\r',
        b't' => '\t',
        b'u' => {
            let units = [unit(&bytes[1..])?, bytes[5..].strip_prefix(b"\\u").and_then(unit).unwrap_or(0)];
            // Java turns half of a surrogate pair into a question mark.
            let letter = char::decode_utf16(units).next()?.unwrap_or('?');
            return Some((letter, 6 * letter.len_utf16() - 1));
        }
        _ => return None,
    };
    Some((letter, 1))
}

/// Returns the beginning of a text in quotes, for errors.
pub fn shown(text: &str) -> String {
    let mut shown: String = text.chars().take(SHOWN_CHARS_MAX).collect();
    if shown.len() < text.len() {
        shown.push('…');
    }
    format!("'{}'", shown.replace(char::is_control, " "))
}
