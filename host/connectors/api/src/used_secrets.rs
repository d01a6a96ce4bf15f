//! Removes the values of secrets from errors and logs. Servers quote what they were sent, so no connector can promise that
//! its text has none.
//!
//! Only the secrets that a task or a request has read are hidden from its text. Otherwise a tenant could test guesses at
//! the secrets of others.

use std::borrow::Cow;
use std::cmp::Reverse;
use std::collections::VecDeque;
use std::sync::{Arc, PoisonError, RwLock};

use base64::Engine;
use base64::engine::general_purpose::{STANDARD_NO_PAD, URL_SAFE_NO_PAD};
use millrace_types::Failure;

use crate::secret_fragments::Fragments;

const HIDDEN: &str = "[secret]";

/// Number of values that are remembered. Tokens and secrets may be renewed while a task runs.
const VALUES_MAX: usize = 256;

/// A quotation may be cut off. So a beginning of this length counts as the secret, too.
const BEGINNING_BYTES: usize = 12;

/// A shorter secret is hidden only as a word of its own, and not in Base64: any text has it within other words.
const DISTINCT_BYTES_MIN: usize = 6;

/// Number of backslashes before a character that was escaped four times.
const BACKSLASHES_MAX: usize = 16;

/// Number of ways to read a text's escapes that are followed at once. Only a long run of repeated escapes has more than two.
const READINGS_MAX: usize = 16;

/// Length of `&#x10FFFF;`.
const ENTITY_BYTES_MAX: usize = 10;

/// Number of a secret's short lines that are searched for one by one.
const SHORT_LINES_MAX: usize = 64;

/// The values that were read, each with the ways to write it. Clones share them.
#[derive(Clone, Default)]
pub struct UsedSecrets(Arc<RwLock<Values>>);

#[derive(Default)]
struct Values {
    of_connectors: VecDeque<Vec<String>>,
    /// These are read only once, so renewed tokens must not displace them.
    of_environment: VecDeque<EnvironmentSecret>,
}

/// A secret that a job's code has, and may print.
struct EnvironmentSecret {
    spellings: Vec<String>,
    fragments: Vec<Fragments>,
}

impl EnvironmentSecret {
    fn new(text: &str) -> Self {
        // Longer lines are found by their fragments.
        let is_short = |line: &&str| (DISTINCT_BYTES_MIN..BEGINNING_BYTES).contains(&line.len());
        let mut spellings = spellings(text);
        spellings.extend(text.lines().map(str::trim).filter(is_short).take(SHORT_LINES_MAX).map(str::to_owned));

        // A binary record is shown with a dot for each byte that is not printable.
        let printable = |byte: u8| if matches!(byte, b' '..=b'~') { char::from(byte) } else { '.' };
        if text.bytes().take(BEGINNING_BYTES).any(|byte| byte.is_ascii_alphanumeric()) {
            spellings.push(text.bytes().map(printable).collect());
        }

        let json = serde_json::Value::from(text).to_string();
        let escaped = &json[1..json.len() - 1];
        let mut fragments = vec![Fragments::of(text)];
        if escaped != text {
            fragments.push(Fragments::of(escaped));
        }
        Self { spellings, fragments }
    }

    fn places<'a>(&'a self, text: &'a str) -> impl Iterator<Item = (usize, usize)> + 'a {
        let whole = self.spellings.iter().flat_map(move |spelling| places(text, spelling));
        whole.chain(self.fragments.iter().flat_map(move |fragments| fragments.places(text)))
    }
}

impl std::fmt::Debug for UsedSecrets {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("UsedSecrets").finish_non_exhaustive()
    }
}

impl UsedSecrets {
    /// Remembers a secret, or something that stands for one, such as a token.
    pub fn note(&self, value: &[u8]) {
        let Some(text) = std::str::from_utf8(value).ok().map(str::trim).filter(|text| !text.is_empty()) else { return };
        let values = &mut self.0.write().unwrap_or_else(PoisonError::into_inner).of_connectors;
        let known = values.iter().position(|spellings| spellings[0] == text);
        let spellings = known.and_then(|at| values.remove(at)).unwrap_or_else(|| spellings(text));
        values.push_front(spellings);
        values.truncate(VALUES_MAX);
    }

    /// Remembers a secret of the job's environment. Its lines and other parts are hidden, too.
    pub(crate) fn note_environment(&self, value: &str) {
        let text = value.trim();
        if text.is_empty() {
            return;
        }

        let secret = EnvironmentSecret::new(text);
        let values = &mut self.0.write().unwrap_or_else(PoisonError::into_inner).of_environment;
        values.retain(|known| known.spellings[0] != text);
        values.push_front(secret);
        values.truncate(VALUES_MAX);
    }

    /// Returns whether a record or a stored value contains a secret of the job's environment.
    pub fn has_environment_secret(&self, bytes: &[u8]) -> bool {
        let values = self.0.read().unwrap_or_else(PoisonError::into_inner);
        if values.of_environment.is_empty() {
            return false;
        }

        let text = String::from_utf8_lossy(bytes);
        values.of_environment.iter().any(|secret| secret.places(&text).next().is_some())
    }

    /// Returns a text without the secrets.
    pub fn hide<'a>(&self, text: &'a str) -> Cow<'a, str> {
        let values = self.0.read().unwrap_or_else(PoisonError::into_inner);
        let mut found: Vec<_> =
            values.of_connectors.iter().flatten().flat_map(|spelling| places(text, spelling)).collect();
        found.extend(values.of_environment.iter().flat_map(|secret| secret.places(text)));
        if found.is_empty() {
            return Cow::Borrowed(text);
        }
        found.sort_unstable();
        let (mut shown, mut done) = (String::new(), 0);
        for (start, end) in found {
            if start >= done {
                shown.extend([&text[done..start], HIDDEN]);
            }
            done = done.max(end);
        }
        Cow::Owned(shown + &text[done..])
    }

    /// Returns a failure without the secrets.
    pub fn hide_in(&self, mut failure: Failure) -> Failure {
        for text in [&mut failure.message].into_iter().chain(&mut failure.remedy).chain(&mut failure.backtrace) {
            *text = self.hide(text).into_owned();
        }
        failure
    }
}

/// Returns a value as it is, as Base64 has it, and the parts that a server gets of it if it is a URL.
fn spellings(text: &str) -> Vec<String> {
    let mut all = vec![text.to_owned()];
    for part in parts_of_url(text).into_iter().filter(|part| part.len() >= DISTINCT_BYTES_MIN) {
        all.extend([part.to_owned(), percent_encoding::percent_decode_str(part).decode_utf8_lossy().into_owned()]);
    }
    all.extend(credentials(text).filter(|part| part.len() >= DISTINCT_BYTES_MIN));
    // Some servers read headers as Latin-1.
    let misread: Vec<String> = all.iter().map(|text| text.bytes().map(char::from).collect()).collect();
    all.extend(misread.into_iter().filter(|misread| misread != text));
    // In `Basic USER:PASSWORD`, the digits of the password depend on the length of what is before it.
    for skipped in (0..3).filter(|_| text.len() >= DISTINCT_BYTES_MIN) {
        let rest = &text.as_bytes()[skipped..];
        all.extend([STANDARD_NO_PAD, URL_SAFE_NO_PAD].map(|digits| digits.encode(&rest[..rest.len() / 3 * 3])));
    }
    all[1..].sort_unstable();
    all.dedup();
    all
}

/// Returns what follows the scheme in `Bearer TOKEN`, and the password in `USER:PASSWORD`, also if that is in Base64.
fn credentials(text: &str) -> impl Iterator<Item = String> {
    let token = text.rsplit(char::is_whitespace).next().filter(|_| !text.contains(['\n', '{'])).unwrap_or_default();
    let decoded = STANDARD_NO_PAD.decode(token.trim_end_matches('=')).ok().and_then(|it| String::from_utf8(it).ok());
    let password = |pair: &str| pair.split_once(':').map(|(_, it)| it.to_owned()).filter(|it| !it.starts_with("//"));
    [Some(token.to_owned()), password(token), decoded.as_deref().and_then(password)].into_iter().flatten()
}

/// Returns the length of a character at the start of a text, if it is escaped as in HTML.
fn length_in_html(wanted: char, text: &str) -> Option<usize> {
    let end = text.bytes().take(ENTITY_BYTES_MAX).position(|byte| byte == b';')?;
    let found = match text[..end].strip_prefix('&')? {
        "amp" => '&',
        "lt" => '<',
        "gt" => '>',
        "quot" => '"',
        "apos" => '\'',
        other => {
            let number = other.strip_prefix('#')?;
            let (digits, radix) = number.strip_prefix(['x', 'X']).map_or((number, 10), |digits| (digits, 16));
            char::from_u32(u32::from_str_radix(digits, radix).ok()?)?
        }
    };
    (found == wanted).then_some(end + 1)
}

/// Returns a URL's password, path and query, the values in the query, and the segments that are no short words.
fn parts_of_url(text: &str) -> Vec<&str> {
    let rest = text.split_once("://").map_or("", |(_, rest)| rest);
    let (authority, target) = rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len()));
    let password = authority.rsplit_once('@').and_then(|(user, _)| user.rsplit(':').next());
    let (path, query) = target.split_once('?').unwrap_or((target, ""));
    let is_word =
        |segment: &str| segment.len() < BEGINNING_BYTES && segment.bytes().all(|byte| byte.is_ascii_lowercase());
    let values = query.split('&').map(|pair| pair.split_once('=').map_or(pair, |(_, value)| value));
    let segments = path.split('/').filter(|segment| !is_word(segment));
    password.into_iter().chain([path, query]).chain(segments).chain(values).collect()
}

/// Returns the lengths that a character can have at the start of a text, where it may be escaped as in a URL, JSON or HTML.
///
/// There can be more than one: `%25` is either an escaped `%`, or a plain `%` that is followed by two digits.
fn lengths_of(wanted: char, text: &str) -> impl Iterator<Item = usize> {
    let after_escape = |text: &'_ str, mark: char, digits: usize, unit: u16| {
        let found = text.strip_prefix(mark)?.get(..digits)?;
        (u16::from_str_radix(found, 16) == Ok(unit)).then_some(1 + digits)
    };
    // Each time that a message is quoted, it gains backslashes.
    let backslashes = |at: usize| text[at..].bytes().take(BACKSLASHES_MAX).take_while(|byte| *byte == b'\\').count();
    let after_url_escape = |at: usize, byte: u8| Some(at + after_escape(&text[at..], '%', 2, byte.into())?);
    let after_json_escape = |at: usize, unit: &u16| {
        let at = at + backslashes(at);
        Some(at + after_escape(&text[at..], 'u', 4, *unit)?)
    };

    let in_url = wanted.encode_utf8(&mut [0; 4]).bytes().try_fold(0, after_url_escape);
    let in_json = wanted.encode_utf16(&mut [0; 2]).iter().try_fold(0, after_json_escape);
    let plain = match (wanted, text[backslashes(0)..].chars().next()) {
        ('\\', _) => Some(backslashes(0)),
        (' ', Some('+')) | ('\n', Some('n')) | ('\r', Some('r')) | ('\t', Some('t')) => Some(backslashes(0) + 1),
        (_, found) => (found == Some(wanted)).then(|| backslashes(0) + wanted.len_utf8()),
    };
    [in_url, in_json, length_in_html(wanted, text), plain].into_iter().flatten()
}

/// The longest beginning of a spelling that a text starts with. The two lengths differ if the text has escapes.
struct Quotation {
    spelling_bytes: usize,
    text_bytes: usize,
}

/// The ways to read a text. Only later characters show whether something was an escape, so each reading is followed until
/// it stops matching.
#[derive(Default)]
struct Readings {
    /// Where the readings have arrived in the text, the farthest first.
    ends: Vec<usize>,
    /// Where they arrive after one more character.
    next_ends: Vec<usize>,
}

impl Readings {
    fn quotation_at_start_of(&mut self, text: &str, spelling: &str) -> Quotation {
        let Self { ends, next_ends } = self;
        ends.clear();
        ends.push(0);
        let mut spelling_bytes = 0;

        for wanted in spelling.chars() {
            for end in ends.iter() {
                next_ends.extend(lengths_of(wanted, &text[*end..]).map(|length| end + length));
            }
            if next_ends.is_empty() {
                break;
            }

            next_ends.sort_unstable_by_key(|end| Reverse(*end));
            next_ends.dedup();
            ends.clear();
            ends.extend(next_ends.drain(..).take(READINGS_MAX));
            spelling_bytes += wanted.len_utf8();
        }
        Quotation { spelling_bytes, text_bytes: ends[0] }
    }
}

/// Returns the start and end of each place in a text that has a spelling, or a long beginning of it.
fn places<'a>(text: &'a str, spelling: &'a str) -> impl Iterator<Item = (usize, usize)> + 'a {
    let first = spelling.chars().next();
    let starts = text.match_indices(move |found| Some(found) == first || matches!(found, '%' | '\\' | '&'));

    // A text has many possible starts, so they share the buffers instead of allocating their own.
    let mut readings = Readings::default();
    starts.filter_map(move |(start, _)| {
        let quotation = readings.quotation_at_start_of(&text[start..], spelling);
        let end = start + quotation.text_bytes;

        let is_in_word =
            text[..start].ends_with(char::is_alphanumeric) || text[end..].starts_with(char::is_alphanumeric);
        let is_secret = end > start && quotation.spelling_bytes >= spelling.len().min(BEGINNING_BYTES);
        (is_secret && (spelling.len() >= DISTINCT_BYTES_MIN || !is_in_word)).then_some((start, end))
    })
}

#[cfg(test)]
mod tests {
    use base64::engine::general_purpose::STANDARD;
    use proptest::prelude::*;

    use super::*;

    fn hidden(secret: &str, text: &str) -> String {
        let used = UsedSecrets::default();
        used.note(secret.as_bytes());
        used.hide(text).into_owned()
    }

    #[test]
    fn the_rest_of_a_message_stays_readable() {
        assert_eq!(hidden("PRIVATE-1\n", "401: bad key 'Bearer PRIVATE-1'"), "401: bad key 'Bearer [secret]'");
        assert_eq!(hidden("sk_live_0123456789", "bad key sk_live_012345… (cut)"), "bad key [secret]… (cut)");
        assert_eq!(hidden("a b/c+d", "GET /?key=a%20b%2Fc%2Bd&form=a+b%2Fc%2Bd"), "GET /?key=[secret]&form=[secret]");
        assert_eq!(hidden("tok5é-9", "bad key tok5Ã©-9"), "bad key [secret]");
        assert_eq!(hidden("or", "error: or"), "error: [secret]");
        assert_eq!(hidden("", "nothing"), "nothing");
    }

    #[test]
    fn a_server_that_quotes_a_part_of_a_header_or_writes_html_does_not_show_it() {
        for secret in
            ["Bearer Tr0ub&dor<'9", "ada:Tr0ub&dor<'9", &format!("Basic {}", STANDARD.encode("ada:Tr0ub&dor<'9"))]
        {
            for quoted in ["Tr0ub&dor<'9", "Tr0ub&amp;dor&lt;&#39;9", "&#x54;r0ub&amp;dor&lt;&apos;9"] {
                assert_eq!(hidden(secret, &format!("Bearer of {quoted}!")), "Bearer of [secret]!");
            }
        }
    }

    #[test]
    fn a_secret_with_text_that_looks_like_an_escape_is_hidden_when_other_characters_are_escaped() {
        for (secret, quoted) in [
            ("AAA%25€0€AAA", r"AAA%25\u20ac0\u20acAAA"),
            ("long-beginning-%25/tail", r"long-beginning-%25\/tail"),
            ("a&amp;b\"c-tail", r#"a&amp;b\"c-tail"#),
            ("menu0075<tail", "menu0075&lt;tail"),
            ("AAA%25/tail", "AAA%2525%2Ftail"),
        ] {
            assert_eq!(hidden(secret, &format!("bad key {quoted}.")), "bad key [secret].");
        }
    }

    #[test]
    fn a_server_that_quotes_a_part_of_a_secret_url_does_not_show_it() {
        let url = "https://bot:Pass-word@hooks.example/services/T01/Key42xyz?token=qwertzui&sig=a%2Bb%2Fc%3D";
        for quoted in
            ["/services/T01/Key42xyz", "token=qwertzui&sig=a%2Bb%2Fc%3D", "qwertzui", "a+b/c=", "Key42xyz", "Pass-word"]
        {
            assert_eq!(hidden(url, &format!("services refuse {quoted}.")), "services refuse [secret].");
        }
    }

    #[test]
    fn lines_and_excerpts_of_a_secret_in_the_environment_are_hidden() {
        let used = UsedSecrets::default();
        used.note_environment("-----BEGIN KEY-----\nMIIEvQIBADANBgkqhkiG\nc2hvcnQ=\nA\"b\"C\"d\"E\"f\"G\n");
        used.note_environment("pepper-4711");
        for token in 0..=VALUES_MAX {
            used.note(format!("token-{token}").as_bytes());
        }

        for (text, expected) in [
            ("stderr: MIIEvQIBADANBgkqhkiG", "stderr: [secret]"),
            ("stderr: c2hvcnQ=", "stderr: [secret]"),
            ("ävQIBADANBgkqhä", "ä[secret]ä"),
            (r#"\"b\"C\"d\"E\"f"#, "[secret]"),
            ("salt pepper-47…", "salt [secret]…"),
            ("…\nper-4711 is wrong", "…\n[secret] is wrong"),
            ("salt and pepper", "salt and pepper"),
        ] {
            assert_eq!(used.hide(text), expected);
        }
        assert!(used.has_environment_secret(b"\xff\x0bpepper-4711\0"));
        assert!(!used.has_environment_secret(b"token-7"));
    }

    /// Secrets with any characters. Some of their parts look like escapes, which random characters would rarely do.
    const SECRETS: &str = r"[A-Z]{3}([ -~äß€]{3}|%25|%5c|&amp;|&#38;|u0075|\\u005c){2,13}[A-Z]{3}";

    proptest! {
        #[test]
        fn a_url_may_escape_any_of_the_characters(parts in prop::collection::vec(("[ -~äß€]|%25|&amp;", any::<bool>()), 1..30)) {
            let secret = format!("K{}Y", String::from_iter(parts.iter().map(|(part, _)| part.as_str())));
            let escape = |part: &String| part.bytes().map(|byte| format!("%{byte:02x}")).collect();
            let quoted = parts.iter().map(|(part, is_escaped)| if *is_escaped { escape(part) } else { part.clone() });
            prop_assert_eq!(hidden(&secret, &format!("k=K{}Y", String::from_iter(quoted))), "k=[secret]");
        }

        #[test]
        fn no_quotation_shows_a_secret(secret in SECRETS, user in "[a-z]{0,9}", around in "[a-zé ]{0,9}") {
            let json = serde_json::json!({ "key": secret }).to_string();
            prop_assert_eq!(hidden(&secret, &json), r#"{"key":"[secret]"}"#);
            // Some servers escape more than they must, and a connector quotes their answer.
            let answer = json.replace('/', "\\/").replace('+', "\\u002B").replace('€', "\\u20ac");
            prop_assert_eq!(hidden(&secret, &format!("{answer:?}")), r#""{\"key\":\"[secret]\"}""#);
            prop_assert_eq!(hidden(&secret, &format!("{around}{secret}{around}")), format!("{around}[secret]{around}"));
            // At most two bytes at each end share their digits with other text.
            let basic = hidden(&secret, &STANDARD.encode(format!("{user}:{secret}")));
            prop_assert!(basic.len() <= (user.len() + 3) / 3 * 4 + HIDDEN.len() + 4, "{basic}");
        }
    }
}
