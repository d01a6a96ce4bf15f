//! The limits of schemas, and of the values that are converted by them. Both come from users.

/// Maximum length of a record, in bytes. The host has the same limit.
pub const RECORD_BYTES_MAX: u32 = 16 * 1024 * 1024;

/// Maximum nesting depth of JSON, of Avro's types and of Avro's values, where a union counts as a level.
pub const DEPTH_MAX: usize = 200;

/// Maximum length of a schema together with those that it refers to, in bytes.
pub const SCHEMA_BYTES_MAX: usize = 4 * 1024 * 1024;

/// Maximum length of a full name, in bytes. Each name in a namespace stores a copy of the namespace.
pub const NAME_BYTES_MAX: usize = 1_000;

/// The longest regular expression, date pattern or JSON path.
const PATTERN_BYTES_MAX: usize = 64 << 10;

/// How much of a value an error shows.
const SHOWN_CHARS_MAX: usize = 100;

/// The steps that any value may take, and the further steps for each of its bytes.
const STEPS_PER_VALUE: usize = 1_000_000;
const STEPS_PER_BYTE: usize = 100;

/// Counts the work on one value. Defaults and alternatives that refer to each other can make it exponential, without
/// any output.
pub struct Steps {
    taken: usize,
    allowed: usize,
}

impl Steps {
    /// Allows the steps for a value of this length.
    pub fn for_bytes(length: usize) -> Self {
        Self { taken: 0, allowed: STEPS_PER_VALUE + STEPS_PER_BYTE * length }
    }

    /// Raises the limit for a value that has grown to this length.
    pub fn grow_to(&mut self, length: usize) {
        self.allowed = self.allowed.max(Self::for_bytes(length).allowed);
    }

    /// Counts steps. After one failure all calls fail, so a caller that ignores an error cannot go on for long.
    #[inline]
    pub fn take(&mut self, count: usize) -> Result<(), String> {
        self.taken = self.taken.saturating_add(count);
        if self.taken > self.allowed {
            return Err(format!("processing the record with its schema needs more than {} steps", self.allowed));
        }
        Ok(())
    }
}

#[inline]
pub fn check_depth(depth: usize, depth_max: usize) -> Result<(), String> {
    if depth > depth_max { Err(format!("it is nested more than {depth_max} deep")) } else { Ok(()) }
}

/// Checks that a value, in the named encoding, is no longer than a record may be.
#[inline]
pub fn check_length(value: &[u8], encoding: &str) -> Result<(), String> {
    if value.len() > RECORD_BYTES_MAX as usize {
        return Err(format!("its {encoding} form has more than {RECORD_BYTES_MAX} bytes"));
    }
    Ok(())
}

/// Joins a name with its namespace, which may be empty.
pub fn qualified(namespace: &str, name: &str) -> Result<String, String> {
    if namespace.len() + name.len() > NAME_BYTES_MAX {
        return Err(format!("a name has more than {NAME_BYTES_MAX} bytes"));
    }
    Ok(if namespace.is_empty() { name.to_owned() } else { format!("{namespace}.{name}") })
}

/// Shortens a text for an error, and escapes its control characters.
pub fn excerpt(text: &str) -> String {
    let mut out = String::new();
    for (at, letter) in text.chars().enumerate() {
        match letter {
            _ if at == SHOWN_CHARS_MAX => return out + "...",
            _ if letter.is_control() => out.extend(letter.escape_default()),
            _ => out.push(letter),
        }
    }
    out
}

pub fn check_pattern(pattern: &str) -> Result<(), String> {
    if pattern.len() > PATTERN_BYTES_MAX {
        return Err(format!("the pattern is longer than the limit of {} KiB", PATTERN_BYTES_MAX >> 10));
    }
    Ok(())
}
