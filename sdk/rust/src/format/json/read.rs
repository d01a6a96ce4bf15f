//! Reads the names of NaN and infinity wherever a type asks for a float. Where it asks for a string, they stay strings.
//!
//! For `tag`, `untagged` and `flatten`, serde reads values before it knows their types. There a name is taken for a
//! float only if the type refuses it as a string. A `serde_json::Value` would accept the float, and make a null of it.

use std::cell::RefCell;
use std::fmt;

use serde::de::{
    self, Deserialize, DeserializeOwned, DeserializeSeed, Deserializer, EnumAccess, MapAccess, SeqAccess, Unexpected,
    VariantAccess, Visitor,
};
use serde_json::value::RawValue;

/// Maximum number of names in one value whose types serde does not tell. Each costs another pass over the value.
const UNTYPED_NAMES_MAX: usize = 1_000;

/// What one pass makes of the names whose types serde does not tell.
#[derive(Default)]
struct Guesses {
    /// Whether a name is a float, in the order of the text.
    known: Vec<bool>,
    /// Whether the names after these are floats.
    others: bool,
    /// Number of names so far.
    met: usize,
}

thread_local! {
    static GUESSES: RefCell<Guesses> = RefCell::default();
}

/// Reads a value whose floats may be given by name.
pub(super) fn from_slice<T: DeserializeOwned>(bytes: &[u8]) -> serde_json::Result<T> {
    if let Ok(value) = read_guessing(bytes, &[], false) {
        return Ok(value);
    }
    let mut value = read_guessing(bytes, &[], true)?;
    let names = GUESSES.with_borrow(|guesses| guesses.met);
    if names > UNTYPED_NAMES_MAX {
        let limit = format_args!(
            "the record has more than {UNTYPED_NAMES_MAX} NaNs and infinities inside types that use serde's \
                 `tag`, `untagged` or `flatten`"
        );
        return Err(de::Error::custom(limit));
    }
    let mut are_floats = Vec::new();
    for at in 0..names {
        are_floats.push(false);
        match read_guessing(bytes, &are_floats, true) {
            Ok(with_string) => value = with_string,
            Err(_) => are_floats[at] = true,
        }
    }
    Ok(value)
}

fn read_guessing<T: DeserializeOwned>(bytes: &[u8], known: &[bool], others: bool) -> serde_json::Result<T> {
    GUESSES.set(Guesses { known: known.to_vec(), others, met: 0 });
    let mut reader = serde_json::Deserializer::from_slice(bytes);
    let value = T::deserialize(NamedFloats(&mut reader))?;
    reader.end().map(|()| value)
}

fn is_next_a_float() -> bool {
    GUESSES.with_borrow_mut(|guesses| {
        guesses.met += 1;
        guesses.known.get(guesses.met - 1).copied().unwrap_or(guesses.others)
    })
}

/// Wraps a part of `serde_json`'s deserializer or of a type's visitor, and passes everything on except requests for
/// floats.
struct NamedFloats<T>(T);

/// Wraps a visitor that takes a value of any type.
struct Untyped<V>(V);

fn named(name: &str) -> Option<f32> {
    match name {
        "NaN" => Some(f32::NAN),
        "Infinity" => Some(f32::INFINITY),
        "-Infinity" => Some(f32::NEG_INFINITY),
        _ => None,
    }
}

/// Requests for floats. They parse the text themselves, since an `f32` that went through `f64` is rounded twice.
macro_rules! floats {
    ($($method:ident, $visit:ident, $float:ident;)*) => {$(
        fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, D::Error> {
            let text = <&RawValue>::deserialize(self.0)?.get();
            let number = match text.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')) {
                Some(name) => named(name).map($float::from),
                None => text.parse::<$float>().ok().filter(|number| number.is_finite()),
            };
            match number {
                Some(number) => visitor.$visit(number),
                None => Err(de::Error::invalid_value(Unexpected::Other(text), &visitor)),
            }
        }
    )*};
}

/// Methods whose last argument is a visitor.
macro_rules! requests {
    ($($method:ident($($name:ident: $type:ty),*))*) => {$(
        fn $method<V: Visitor<'de>>(self, $($name: $type,)* visitor: V) -> Result<V::Value, Self::Error> {
            self.0.$method($($name,)* NamedFloats(visitor))
        }
    )*};
}

impl<'de, D: Deserializer<'de>> Deserializer<'de> for NamedFloats<D> {
    type Error = D::Error;

    floats! {
        deserialize_f32, visit_f32, f32;
        deserialize_f64, visit_f64, f64;
    }

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, D::Error> {
        self.0.deserialize_any(Untyped(visitor))
    }

    requests! {
        deserialize_ignored_any() deserialize_identifier() deserialize_bool() deserialize_char()
        deserialize_i8() deserialize_i16() deserialize_i32() deserialize_i64() deserialize_i128()
        deserialize_u8() deserialize_u16() deserialize_u32() deserialize_u64() deserialize_u128()
        deserialize_str() deserialize_string() deserialize_bytes() deserialize_byte_buf()
        deserialize_option() deserialize_unit() deserialize_seq() deserialize_map()
        deserialize_unit_struct(of: &'static str)
        deserialize_newtype_struct(of: &'static str)
        deserialize_tuple(len: usize)
        deserialize_tuple_struct(of: &'static str, len: usize)
        deserialize_struct(of: &'static str, fields: &'static [&'static str])
        deserialize_enum(of: &'static str, variants: &'static [&'static str])
    }
}

/// Visits of values without parts.
macro_rules! visits {
    ($($method:ident($($name:ident: $type:ty)?))*) => {$(
        fn $method<E: de::Error>(self, $($name: $type)?) -> Result<V::Value, E> {
            self.0.$method($($name)?)
        }
    )*};
}

/// Visits that hand over a reader of nested values.
macro_rules! nested_visits {
    ($($method:ident($reader:ident))*) => {$(
        fn $method<R: $reader<'de>>(self, reader: R) -> Result<V::Value, R::Error> {
            self.0.$method(NamedFloats(reader))
        }
    )*};
}

impl<'de, V: Visitor<'de>> Visitor<'de> for NamedFloats<V> {
    type Value = V::Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.expecting(f)
    }

    // The visits that are left out call one of these.
    visits! {
        visit_none() visit_unit() visit_bool(value: bool) visit_f64(value: f64)
        visit_i64(value: i64) visit_i128(value: i128) visit_u64(value: u64) visit_u128(value: u128)
        visit_str(value: &str) visit_borrowed_str(value: &'de str)
        visit_bytes(value: &[u8]) visit_borrowed_bytes(value: &'de [u8])
    }

    nested_visits! {
        visit_some(Deserializer) visit_newtype_struct(Deserializer)
        visit_seq(SeqAccess) visit_map(MapAccess) visit_enum(EnumAccess)
    }
}

impl<'de, V: Visitor<'de>> Visitor<'de> for Untyped<V> {
    type Value = V::Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.expecting(f)
    }

    fn visit_borrowed_str<E: de::Error>(self, text: &'de str) -> Result<V::Value, E> {
        match named(text).filter(|_| is_next_a_float()) {
            Some(number) => self.0.visit_f64(number.into()),
            None => self.0.visit_borrowed_str(text),
        }
    }

    // JSON has no other kinds of values.
    visits! {
        visit_unit() visit_bool(value: bool) visit_f64(value: f64) visit_i64(value: i64) visit_u64(value: u64)
        visit_str(value: &str)
    }

    nested_visits! { visit_seq(SeqAccess) visit_map(MapAccess) }
}

impl<'de, S: DeserializeSeed<'de>> DeserializeSeed<'de> for NamedFloats<S> {
    type Value = S::Value;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<S::Value, D::Error> {
        self.0.deserialize(NamedFloats(deserializer))
    }
}

impl<'de, A: SeqAccess<'de>> SeqAccess<'de> for NamedFloats<A> {
    type Error = A::Error;

    fn next_element_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, A::Error> {
        self.0.next_element_seed(NamedFloats(seed))
    }
}

impl<'de, A: MapAccess<'de>> MapAccess<'de> for NamedFloats<A> {
    type Error = A::Error;

    fn next_key_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, A::Error> {
        self.0.next_key_seed(seed)
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, A::Error> {
        self.0.next_value_seed(NamedFloats(seed))
    }
}

impl<'de, A: EnumAccess<'de>> EnumAccess<'de> for NamedFloats<A> {
    type Error = A::Error;
    type Variant = NamedFloats<A::Variant>;

    fn variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<(S::Value, Self::Variant), A::Error> {
        self.0.variant_seed(seed).map(|(name, variant)| (name, NamedFloats(variant)))
    }
}

impl<'de, A: VariantAccess<'de>> VariantAccess<'de> for NamedFloats<A> {
    type Error = A::Error;

    fn unit_variant(self) -> Result<(), A::Error> {
        self.0.unit_variant()
    }

    fn newtype_variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<S::Value, A::Error> {
        self.0.newtype_variant_seed(NamedFloats(seed))
    }

    requests! {
        tuple_variant(len: usize)
        struct_variant(fields: &'static [&'static str])
    }
}
