//! The text that is hashed into operator uids and state fingerprints.
//!
//! Invariant: this text is part of the savepoint format. If it changes, a query that is planned again no longer finds
//! its state. The same holds for the order and nesting of the values that callers pass to [`digest`].
//!
//! The text looks like Rust's `Debug` output, which releases up to 0.4 hashed, but depends on no Rust name. This file
//! has the syntax, and `plan_types.rs` has the names.

mod plan_types;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::rc::Rc;

use millrace_formats::stable_text;
use xxhash_rust::xxh3::xxh3_128;

/// A hash of how rows or columns are computed.
pub(super) type Digest = u128;

/// A value that can be part of a uid.
pub(super) trait Encode {
    fn encode(&self, out: &mut Encoder);
}

/// Hashes a value. The result is the same in every release.
pub(super) fn digest(content: &dyn Encode) -> Digest {
    xxh3_128(encoded(content).as_bytes())
}

/// Returns the text that [`digest`] hashes.
pub(super) fn encoded(content: &dyn Encode) -> String {
    let mut out = Encoder { text: String::new() };
    content.encode(&mut out);
    out.text
}

/// Collects the text of a value.
pub(super) struct Encoder {
    text: String,
}

impl Encoder {
    /// Writes text as it is.
    fn word(&mut self, word: &str) {
        self.text.push_str(word);
    }

    /// Writes `Name(a, b)`.
    fn tuple(&mut self, name: &str, items: &[&dyn Encode]) {
        self.word(name);
        self.word("(");
        self.separated(&mut items.iter().copied());
        self.word(")");
    }

    /// Writes `Name { first: a, second: b }`.
    fn record(&mut self, name: &str, fields: &[(&str, &dyn Encode)]) {
        self.word(name);
        self.word(" { ");
        for (position, (label, value)) in fields.iter().enumerate() {
            if position > 0 {
                self.word(", ");
            }
            self.word(label);
            self.word(": ");
            value.encode(self);
        }
        self.word(" }");
    }

    /// Writes `a, b`.
    fn separated(&mut self, items: &mut dyn Iterator<Item = &dyn Encode>) {
        for (position, item) in items.enumerate() {
            if position > 0 {
                self.word(", ");
            }
            item.encode(self);
        }
    }
}

macro_rules! encode_integers {
    ($($integer:ty),*) => {$(
        impl Encode for $integer {
            fn encode(&self, out: &mut Encoder) {
                out.word(&self.to_string());
            }
        }
    )*};
}

encode_integers!(u8, u32, usize, u128, i32, i64, i128);

macro_rules! encode_tuple {
    ($($position:tt $item:ident),*) => {
        impl<$($item: Encode),*> Encode for ($($item,)*) {
            fn encode(&self, out: &mut Encoder) {
                out.tuple("", &[$(&self.$position),*]);
            }
        }
    };
}

encode_tuple!();
encode_tuple!(0 A, 1 B);
encode_tuple!(0 A, 1 B, 2 C);
encode_tuple!(0 A, 1 B, 2 C, 3 D);
encode_tuple!(0 A, 1 B, 2 C, 3 D, 4 E);
encode_tuple!(0 A, 1 B, 2 C, 3 D, 4 E, 5 F);

impl Encode for bool {
    fn encode(&self, out: &mut Encoder) {
        out.word(if *self { "true" } else { "false" });
    }
}

impl Encode for f64 {
    fn encode(&self, out: &mut Encoder) {
        out.word(&stable_text::float(*self));
    }
}

impl Encode for str {
    fn encode(&self, out: &mut Encoder) {
        out.word(&stable_text::quoted(self));
    }
}

impl Encode for String {
    fn encode(&self, out: &mut Encoder) {
        self.as_str().encode(out);
    }
}

impl<T: Encode> Encode for Option<T> {
    fn encode(&self, out: &mut Encoder) {
        match self {
            Some(value) => out.tuple("Some", &[value]),
            None => out.word("None"),
        }
    }
}

impl<T: Encode> Encode for [T] {
    fn encode(&self, out: &mut Encoder) {
        out.word("[");
        out.separated(&mut self.iter().map(|item| item as &dyn Encode));
        out.word("]");
    }
}

impl<T: Encode, const N: usize> Encode for [T; N] {
    fn encode(&self, out: &mut Encoder) {
        self.as_slice().encode(out);
    }
}

impl<T: Encode> Encode for Vec<T> {
    fn encode(&self, out: &mut Encoder) {
        self.as_slice().encode(out);
    }
}

impl<T: Encode> Encode for BTreeSet<T> {
    fn encode(&self, out: &mut Encoder) {
        out.word("{");
        out.separated(&mut self.iter().map(|item| item as &dyn Encode));
        out.word("}");
    }
}

impl<T: Encode + ?Sized> Encode for &T {
    fn encode(&self, out: &mut Encoder) {
        T::encode(self, out);
    }
}

impl<T: Encode + ?Sized> Encode for Rc<T> {
    fn encode(&self, out: &mut Encoder) {
        T::encode(self, out);
    }
}
