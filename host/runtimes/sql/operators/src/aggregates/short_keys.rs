//! Finds the group of a key that fits into a word, without encoding the key.

use sql_scalar::{Column, Tag};

/// Several times the number of a combiner's groups, so that few keys share a place.
const PLACES: usize = 4096;
/// The last byte of a string's word is its length.
const TEXT_BYTES_MAX: usize = size_of::<i64>() - 1;

/// Returns a word for each row that is equal only for equal values, if all values are integers or all are short strings.
#[inline(never)]
pub(super) fn words_of(column: &Column, rows: &[usize]) -> Option<Vec<i64>> {
    if let Some(ints) = column.as_ints() {
        return Some(rows.iter().map(|row| ints[*row]).collect());
    }

    let (tags, given) = (column.tags(), column.words());
    let mut words = vec![0; rows.len()];
    for (word, &row) in words.iter_mut().zip(rows) {
        let text = (tags[row] == Tag::Text).then(|| column.text(given[row]));
        let text = text.filter(|text| text.len() <= TEXT_BYTES_MAX)?;
        let own_bytes = !(-1 << (8 * text.len()));
        *word = i64::from_le_bytes(text.block(0)) & own_bytes | (text.len() as i64) << (8 * TEXT_BYTES_MAX);
    }
    Some(words)
}

/// The group that each word was last in. It may be another word's or an earlier one, so the caller has to check it.
pub(super) struct Guesses(Box<[u16; PLACES]>);

impl Default for Guesses {
    fn default() -> Self {
        Self(Box::new([0; PLACES]))
    }
}

impl Guesses {
    #[inline(always)]
    pub fn of(&mut self, word: i64) -> &mut u16 {
        let mixed = (word as u64).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        &mut self.0[(mixed >> (u64::BITS - PLACES.ilog2())) as usize]
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use sql_scalar::Value;

    use super::*;

    #[test]
    fn short_strings_have_the_same_word_only_if_they_are_equal() {
        let texts = ["", "\0", "a", "a\0", "é", "abcdefg", "abcdefh", "a", "abcdefgh"];
        let mut values = texts.map(|text| Value::Str(text.into())).to_vec();
        values.push(Value::Null);
        let column = Column::of(&values);

        let words = words_of(&column, &[0, 1, 2, 3, 4, 5, 6, 7]).unwrap();
        assert_eq!((BTreeSet::from_iter(&words).len(), words[2]), (7, words[7]));
        assert_eq!([8, 9].map(|row| words_of(&column, &[0, row])), [None, None]);
    }
}
