//! Translates Java's regular expressions into the syntax of the `regex` crates.
//!
//! What those cannot match in linear time is refused. Every literal that is not a letter or a digit is written as its code,
//! since the two syntaxes escape different signs.

use std::fmt::Write;

/// What `.` does not match.
const LINE_ENDS: &str = r"\n\r\x85\u2028\u2029";
const POSIX_CLASSES: [&str; 13] = [
    "Lower", "Upper", "ASCII", "Alpha", "Digit", "Alnum", "Punct", "Graph", "Print", "Blank", "Cntrl", "XDigit",
    "Space",
];

#[derive(Default)]
pub struct Translation {
    pub pattern: String,
    /// For each of Java's groups from 0, its number in `pattern`.
    pub groups: Vec<usize>,
    /// Java's `$` also matches before a final line break. Here it takes the break into one of these groups, and the match is cut
    /// where that group begins.
    pub final_breaks: Vec<usize>,
}

struct Translator<'a> {
    rest: &'a str,
    out: Translation,
    flags: String,
    /// The flags outside each open group.
    outer_flags: Vec<String>,
    open_classes: usize,
}

pub fn translate(pattern: &str) -> Result<Translation, String> {
    let out = Translation { groups: vec![0], ..Translation::default() };
    let mut translator =
        Translator { rest: pattern, out, flags: String::new(), outer_flags: Vec::new(), open_classes: 0 };
    while let Some(letter) = translator.next() {
        translator.step(letter)?;
    }
    Ok(translator.out)
}

impl<'a> Translator<'a> {
    fn next(&mut self) -> Option<char> {
        let letter = self.rest.chars().next()?;
        self.rest = &self.rest[letter.len_utf8()..];
        Some(letter)
    }

    fn eat(&mut self, text: &str) -> bool {
        self.rest.strip_prefix(text).map(|rest| self.rest = rest).is_some()
    }

    fn until(&mut self, end: &str) -> Result<&'a str, String> {
        let (text, rest) = self.rest.split_once(end).ok_or_else(|| format!("a {end} is missing"))?;
        self.rest = rest;
        Ok(text)
    }

    fn put(&mut self, texts: &[&str]) {
        self.out.pattern.extend(texts.iter().copied());
    }

    fn has(&self, flag: char) -> bool {
        self.flags.contains(flag)
    }

    fn next_group(&self) -> usize {
        self.out.groups.len() + self.out.final_breaks.len()
    }

    fn step(&mut self, letter: char) -> Result<(), String> {
        match letter {
            '\\' => self.escape()?,
            '[' => {
                self.open_classes += 1;
                let start = if self.eat("^") { "[^" } else { "[" };
                let bracket = if self.eat("]") { r"\]" } else { "" };
                self.put(&[start, bracket]);
            }
            '#' if self.has('x') => self.rest = self.rest.split_once('\n').map_or("", |(_, rest)| rest),
            _ if self.has('x') && letter.is_ascii_whitespace() => {}
            _ if self.open_classes > 0 => self.in_class(letter)?,
            '(' => self.group()?,
            ')' => {
                self.flags = self.outer_flags.pop().ok_or("a ( is missing")?;
                self.put(&[")"]);
            }
            '.' if self.has('s') => self.put(&["(?s:.)"]),
            '.' => self.put(&["[^", LINE_ENDS, "]"]),
            '^' if self.has('m') => self.put(&["(?mR:^)"]),
            '$' if self.has('m') => self.put(&["(?mR:$)"]),
            '$' => self.end(),
            '^' | '|' => self.out.pattern.push(letter),
            '*' | '+' | '?' | '{' => {
                self.out.pattern.push(letter);
                if letter == '{' {
                    let counts = self.until("}")?;
                    self.put(&[counts, "}"]);
                }
                if self.eat("+") {
                    return Err("possessive quantifiers are not supported; leave out the +".into());
                }
            }
            _ => self.literal(letter)?,
        }
        Ok(())
    }

    fn in_class(&mut self, letter: char) -> Result<(), String> {
        match letter {
            ']' => {
                self.open_classes -= 1;
                self.put(&["]"]);
            }
            '&' if self.eat("&") => self.put(&["&&"]),
            '-' if !self.out.pattern.ends_with(['[', ']', '^', '-']) && !self.rest.starts_with(['[', ']']) => {
                self.put(&["-"])
            }
            _ => self.literal(letter)?,
        }
        Ok(())
    }

    fn end(&mut self) {
        self.out.final_breaks.push(self.next_group());
        self.put(&[r"(?:(\r\n|[", LINE_ENDS, r"])?\z)"]);
    }

    fn literal(&mut self, letter: char) -> Result<(), String> {
        let has_case = !letter.is_ascii() && (letter.is_lowercase() || letter.is_uppercase());
        let keeps_case = has_case && self.has('i') && !self.has('u');
        let _ = match u32::from(letter) {
            _ if letter.is_ascii_alphanumeric() => self.out.pattern.write_char(letter),
            _ if keeps_case && self.open_classes > 0 => {
                return Err(format!("(?i) does not apply to {letter}; write (?iu)"));
            }
            code if keeps_case => write!(self.out.pattern, r"(?-i:\x{{{code:x}}})"),
            code => write!(self.out.pattern, r"\x{{{code:x}}}"),
        };
        Ok(())
    }

    fn group(&mut self) -> Result<(), String> {
        if ["?=", "?!", "?<=", "?<!", "?>"].iter().any(|start| self.rest.starts_with(start)) {
            return Err(
                "lookahead, lookbehind and atomic groups are not supported; match the context too, and extract a group"
                    .into(),
            );
        }
        self.outer_flags.push(self.flags.clone());
        if self.eat("?<") {
            self.until(">")?;
        } else if self.eat("?") {
            return self.set_flags();
        }
        self.out.groups.push(self.next_group());
        self.put(&["("]);
        Ok(())
    }

    fn set_flags(&mut self) -> Result<(), String> {
        let mut turns_on = true;
        let end = loop {
            match self.next().ok_or("a ) is missing")? {
                ':' => break ":",
                ')' => {
                    self.outer_flags.pop();
                    break ")";
                }
                '-' => turns_on = false,
                flag @ ('i' | 'm' | 's' | 'u' | 'x') => {
                    self.flags.retain(|known| known != flag);
                    self.flags.extend(turns_on.then_some(flag));
                }
                flag => return Err(format!("the flag {flag:?} is not supported; use i, m, s, u or x")),
            }
        };
        self.put(&[if self.has('i') { "(?i" } else { "(?-i" }, end]);
        Ok(())
    }

    fn escape(&mut self) -> Result<(), String> {
        let letter = self.next().ok_or("it ends with a backslash")?;
        let open = if letter.is_ascii_uppercase() { "[^" } else { "[" };
        match letter {
            'd' | 'D' => self.put(&[open, "0-9]"]),
            'w' | 'W' => self.put(&[open, "0-9A-Za-z_]"]),
            's' | 'S' => self.put(&[open, r" \t-\r]"]),
            'h' | 'H' => self.put(&[open, r"\t\p{Zs}\u180e]"]),
            'v' | 'V' => self.put(&[open, LINE_ENDS, r"\v\f]"]),
            'p' | 'P' => self.property(open)?,
            'R' if self.open_classes == 0 => self.put(&[r"(?:\r\n|[\v\f", LINE_ENDS, "])"]),
            'Z' if self.open_classes == 0 => self.end(),
            'A' | 'z' | 'b' | 'B' | 't' | 'n' | 'r' | 'f' | 'a' => self.out.pattern.extend(['\\', letter]),
            'e' => self.literal('\x1b')?,
            'x' | 'u' | '0' => {
                let coded = self.code(letter).and_then(char::from_u32);
                self.literal(coded.ok_or_else(|| {
                    format!(r"\{letter} is not followed by the code of a character; write it like \x{{1F375}}")
                })?)?;
            }
            'Q' => {
                let quoted = self.until(r"\E").unwrap_or_else(|_| std::mem::take(&mut self.rest));
                quoted.chars().try_for_each(|letter| self.literal(letter))?;
            }
            '1'..='9' | 'k' => {
                return Err("back references are not supported; extract both parts, and compare them".into());
            }
            _ if letter.is_ascii_alphabetic() => return Err(format!(r"\{letter} is not supported")),
            _ => self.literal(letter)?,
        }
        Ok(())
    }

    fn code(&mut self, kind: char) -> Option<u32> {
        let octal_max = if self.rest.starts_with(['0', '1', '2', '3']) { 3 } else { 2 };
        let (length, radix) = match kind {
            'x' if self.eat("{") => return u32::from_str_radix(self.until("}").ok()?, 16).ok(),
            'x' => (2, 16),
            'u' => (4, 16),
            _ => (self.rest.chars().take(octal_max).take_while(|digit| digit.is_digit(8)).count(), 8),
        };
        (length > 0).then(|| (0..length).try_fold(0, |code, _| Some(code * radix + self.next()?.to_digit(radix)?)))?
    }

    fn property(&mut self, open: &str) -> Result<(), String> {
        let name: String = if self.eat("{") { self.until("}")?.into() } else { self.next().into_iter().collect() };
        if POSIX_CLASSES.contains(&name.as_str()) {
            self.put(&[open, "[:", &name.to_ascii_lowercase(), ":]]"]);
        } else {
            self.put(&[open, r"\p{", name.strip_prefix("Is").unwrap_or(&name), "}]"]);
        }
        Ok(())
    }
}
