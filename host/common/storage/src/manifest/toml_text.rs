//! Parses hand-edited TOML files: `millrace.toml`, and the configuration of a process.

use std::borrow::Cow;

use serde::de::DeserializeOwned;

use super::toml_depth::{DEPTH_MAX, too_deep_at};

/// Parses a TOML file in UTF-8, or in UTF-16 with a byte order mark. Accepts the line endings of any system.
///
/// # Errors
/// If the file is invalid. The error names the problem and its line.
pub fn parse_toml<T: DeserializeOwned>(file: &[u8]) -> Result<T, String> {
    let text = decode(file)?;
    if let Some(at) = too_deep_at(&text) {
        let line = text.bytes().take(at).filter(|byte| *byte == b'\n').count() + 1;
        return Err(format!("line {line} nests keys and arrays more than {DEPTH_MAX} deep: write flatter tables"));
    }
    toml::from_str(&text).map_err(|error| {
        let line = error.span().and_then(|span| {
            let begin = text.get(..span.start)?.rfind('\n').map_or(0, |newline| newline + 1);
            text[begin..].lines().next()
        });
        let hint = line.and_then(odd_character).unwrap_or_default();
        format!("{}{hint}", error.to_string().trim_end())
    })
}

fn decode(file: &[u8]) -> Result<Cow<'_, str>, String> {
    let utf16 = |bytes: &[u8], unit: fn([u8; 2]) -> u16| {
        let (units, rest) = bytes.as_chunks();
        let text = String::from_utf16(&units.iter().copied().map(unit).collect::<Vec<_>>());
        text.ok().filter(|_| rest.is_empty()).map(Cow::<str>::Owned).ok_or("it is broken UTF-16: save it as UTF-8")
    };
    let text = match file {
        [0xff, 0xfe, text @ ..] => utf16(text, u16::from_le_bytes)?,
        [0xfe, 0xff, text @ ..] => utf16(text, u16::from_be_bytes)?,
        _ => {
            Cow::Borrowed(std::str::from_utf8(file.strip_prefix(b"\xef\xbb\xbf").unwrap_or(file)).map_err(|error| {
                let line = file[..error.valid_up_to()].iter().filter(|byte| **byte == b'\n').count() + 1;
                format!("line {line} has a character that is not UTF-8: save the file as UTF-8")
            })?)
        }
    };
    let old_mac = text.contains('\r') && !text.contains('\n');
    Ok(if old_mac { Cow::Owned(text.replace('\r', "\n")) } else { text })
}

/// Returns a hint if the line has a look-alike of a TOML character. Word processors and web pages produce these.
fn odd_character(line: &str) -> Option<String> {
    line.chars().find_map(|found| {
        let meant = match found {
            '“' | '”' | '„' | '«' | '»' | '″' | '＂' => "\"",
            '‘' | '’' | '‚' | '′' => "'",
            '\u{a0}' | '\u{202f}' | '\u{3000}' => "a plain space",
            '＝' => "=",
            _ => return None,
        };
        Some(format!("\nthe line has {found:?} (U+{:04X}): write {meant}", u32::from(found)))
    })
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    const TEXT: &str = "# ä\nname = \"b\"\n[c]\nd = 1\n";

    #[test]
    fn every_way_to_save_the_same_text_reads_the_same() {
        let expected: toml::Table = TEXT.parse().unwrap();
        let utf16 =
            |unit: fn(u16) -> [u8; 2]| -> Vec<u8> { format!("\u{feff}{TEXT}").encode_utf16().flat_map(unit).collect() };
        for (way, file) in [
            ("as it is", TEXT.as_bytes().to_vec()),
            ("byte order mark", format!("\u{feff}{TEXT}").into_bytes()),
            ("UTF-16, little endian", utf16(u16::to_le_bytes)),
            ("UTF-16, big endian", utf16(u16::to_be_bytes)),
            ("CRLF", TEXT.replace('\n', "\r\n").into_bytes()),
            ("CR", TEXT.replace('\n', "\r").into_bytes()),
        ] {
            assert_eq!(parse_toml::<toml::Table>(&file).unwrap(), expected, "{way}");
        }
    }

    #[test]
    fn what_cannot_be_read_names_the_line_and_the_cause() {
        for (file, named) in [
            (&b"a = 1\nb = \"\xe4\"\n"[..], "line 2 has a character that is not UTF-8"),
            (b"\xff\xfea\0 \0=", "broken UTF-16"),
            ("a = 1\nb = “c”\n".as_bytes(), "the line has '“' (U+201C): write \""),
            ("a = 1\nb\u{a0}= 2\n".as_bytes(), "(U+00A0): write a plain space"),
            ("# „no“\nb = \n".as_bytes(), "line 2"),
            (format!("a = 1\nb = {}1{}", "{a.a = ".repeat(32), "}".repeat(32)).as_bytes(), "line 2 nests"),
        ] {
            let error = parse_toml::<toml::Table>(file).unwrap_err();
            assert!(error.contains(named), "{error}");
        }
        let error = parse_toml::<toml::Table>("# „no“\nb = \n".as_bytes()).unwrap_err();
        assert!(!error.contains("write"), "only the line at fault is looked at: {error}");
    }
}
