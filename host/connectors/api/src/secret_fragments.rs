//! Finds parts of a secret in a text. A guest's output is split into lines and shortened before it is redacted, so a
//! log line or an error may begin or end in the middle of a secret.

/// Any part of this length gives a secret away. Shorter ones, such as `https://`, also occur in other text.
const FRAGMENT_BYTES: usize = 12;

/// Marks the place where a text was shortened.
const ELLIPSIS: &str = "…";

/// Next to an ellipsis, a beginning or an end of this length counts, too.
const CUT_BYTES_MIN: usize = 3;

pub(crate) struct Fragments {
    secret: String,
    /// Where the fragments start, sorted by their content.
    starts: Vec<u32>,
}

fn fragment(secret: &str, start: u32) -> &[u8] {
    &secret.as_bytes()[start as usize..][..FRAGMENT_BYTES]
}

impl Fragments {
    pub fn of(secret: &str) -> Self {
        let count = secret.as_bytes().windows(FRAGMENT_BYTES).len();
        let mut starts: Vec<u32> = (0..).take(count).collect();
        // The indentation of a secret in JSON or YAML says nothing about it.
        starts.retain(|start| fragment(secret, *start).trim_ascii().len() > FRAGMENT_BYTES / 2);
        starts.sort_unstable_by_key(|start| fragment(secret, *start));
        Self { secret: secret.to_owned(), starts }
    }

    /// Returns the start and end of each part of the secret in a text. They may overlap.
    pub fn places(&self, text: &str) -> Vec<(usize, usize)> {
        let mut places = Vec::new();
        for (at, window) in text.as_bytes().windows(FRAGMENT_BYTES).enumerate() {
            if self.starts.binary_search_by(|start| fragment(&self.secret, *start).cmp(window)).is_ok() {
                places.push((text.floor_char_boundary(at), text.ceil_char_boundary(at + FRAGMENT_BYTES)));
            }
        }

        // A cut within a character leaves a replacement character.
        let is_padding = |sign: char| sign.is_whitespace() || sign == char::REPLACEMENT_CHARACTER;
        for (at, _) in text.match_indices(ELLIPSIS) {
            let before = text[..at].trim_end_matches(is_padding);
            let after = text[at + ELLIPSIS.len()..].trim_start_matches(is_padding);
            let after_start = text.len() - after.len();

            for length in CUT_BYTES_MIN..FRAGMENT_BYTES.min(self.secret.len()) {
                if self.secret.get(..length).is_some_and(|beginning| before.ends_with(beginning)) {
                    places.push((before.len() - length, before.len()));
                }
                if self.secret.get(self.secret.len() - length..).is_some_and(|end| after.starts_with(end)) {
                    places.push((after_start, after_start + length));
                }
            }
        }
        places
    }
}
