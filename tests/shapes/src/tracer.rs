//! A deserializer that makes up values, and notes what a type asks it for.
//!
//! One pass takes one variant of each enum, so a type is read until all variants were taken. Unlike serde-reflection,
//! this finds a valid text for each id by trial, and can leave out a field.

use std::collections::{BTreeMap, BTreeSet};

use serde::de::value::{Error, StrDeserializer};
use serde::de::{
    DeserializeOwned, DeserializeSeed, Deserializer, EnumAccess, Error as _, MapAccess, SeqAccess, VariantAccess,
    Visitor,
};

/// A field of a later release. Every struct gets it, and has to skip it.
const UNKNOWN_FIELD: &str = "of_a_later_release";

/// Returns the texts to try where a string is asked for: names, ids of 8, 16 and 32 bytes, and the id of a bundle.
fn texts() -> [String; 5] {
    ["a".to_owned(), "0".repeat(16), "0".repeat(32), "0".repeat(64), format!("{}_a", "0".repeat(64))]
}

/// Returns the lines of a type's shape. Leaves out the field named `without`.
pub(crate) fn trace<T: DeserializeOwned>(without: Option<&str>) -> Result<BTreeSet<String>, String> {
    let mut tracer = Tracer { without: without.map(str::to_owned), ..Tracer::default() };
    loop {
        (tracer.open, tracer.place, tracer.has_more, tracer.is_recursing) = (Vec::new(), String::new(), false, false);
        let impossible = tracer.impossible.len();
        match T::deserialize(&mut tracer) {
            Ok(_) if tracer.has_more => {}
            Ok(_) => return Ok(tracer.lines),
            Err(_) if tracer.impossible.len() > impossible => {}
            Err(error) => {
                let tried = tracer.last_text.take().map(|place| tracer.tried.entry(place).or_default());
                match tried {
                    Some(tried) if *tried + 1 < texts().len() => *tried += 1,
                    _ => return Err(format!("{}: {error}", tracer.place)),
                }
            }
        }
    }
}

#[derive(Default)]
struct Tracer {
    lines: BTreeSet<String>,
    without: Option<String>,
    /// The type of the value that was read last.
    kind: String,
    /// The structs and enums that are being read.
    open: Vec<String>,
    /// Within a type that contains itself, options and collections are empty, and nothing is noted.
    is_recursing: bool,
    /// For each enum, the number of variants that have nothing more to show.
    finished: BTreeMap<String, usize>,
    /// The variants that hold an enum without variants.
    impossible: BTreeSet<String>,
    /// Whether this pass has met a variant that another pass has to take.
    has_more: bool,
    /// The field that is being read, with the position in it.
    place: String,
    /// For each place, the number of texts that it has refused.
    tried: BTreeMap<String, usize>,
    /// The place of the last value, if that was a text.
    last_text: Option<String>,
}

/// Returns the serialized name of a type, followed by its parameters without their modules.
fn name_of<T>(serialized: &str) -> String {
    let parameters = std::any::type_name::<T>().trim_start_matches(|letter| letter != '<');
    let parts = std::iter::once(serialized).chain(parameters.split_inclusive(['<', '>', ',', '(', ')', '[']));
    parts.map(|part| part.rsplit("::").next().unwrap_or(part).trim()).collect()
}

impl Tracer {
    fn found(&mut self, kind: impl Into<String>) {
        (self.kind, self.last_text) = (kind.into(), None);
    }

    fn note(&mut self, name: &str, kind: &str) {
        if !self.is_recursing {
            self.lines.insert(format!("{name}: {kind}"));
        }
    }

    /// Reads a struct or an enum.
    fn within<T>(&mut self, name: &str, read: impl FnOnce(&mut Self, &str) -> Result<T, Error>) -> Result<T, Error> {
        let (name, place, was_recursing) = (name_of::<T>(name), self.place.clone(), self.is_recursing);
        self.is_recursing |= self.open.contains(&name);
        self.open.push(name.clone());
        let value = read(self, &name)?;
        self.open.pop();
        (self.place, self.is_recursing) = (place, was_recursing);
        self.found(name);
        Ok(value)
    }

    fn fields<'de, V: Visitor<'de>>(&mut self, owner: &str, names: &[&str], visitor: V) -> Result<V::Value, Error> {
        let is_left_out = |name: &&str| self.without.as_deref() == Some(&format!("{owner}.{name}"));
        let names = names.iter().copied().filter(|name| !is_left_out(name)).chain([UNKNOWN_FIELD]).rev().collect();
        visitor.visit_map(Fields { tracer: self, owner, names })
    }

    /// Reads this many elements, and returns their types too.
    fn elements<T>(
        &mut self,
        count: usize,
        read: impl FnOnce(&mut Elements<'_>) -> Result<T, Error>,
    ) -> Result<(T, String), Error> {
        let place = self.place.clone();
        let mut elements = Elements { tracer: self, place, left: count, kinds: Vec::new() };
        let value = read(&mut elements)?;
        Ok((value, elements.kinds.join(", ")))
    }
}

macro_rules! primitives {
    ($($method:ident $visit:ident $kind:literal $value:expr;)*) => {$(
        fn $method<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
            self.found($kind);
            visitor.$visit($value)
        }
    )*};
}

impl<'de> Deserializer<'de> for &mut Tracer {
    type Error = Error;

    primitives! {
        deserialize_bool visit_bool "bool" false;
        deserialize_u8 visit_u8 "u8" 1;
        deserialize_u16 visit_u16 "u16" 1;
        deserialize_u32 visit_u32 "u32" 1;
        deserialize_u64 visit_u64 "u64" 1;
        deserialize_u128 visit_u128 "u128" 1;
        deserialize_i8 visit_i8 "i8" 1;
        deserialize_i16 visit_i16 "i16" 1;
        deserialize_i32 visit_i32 "i32" 1;
        deserialize_i64 visit_i64 "i64" 1;
        deserialize_i128 visit_i128 "i128" 1;
        deserialize_f32 visit_f32 "f32" 1.0;
        deserialize_f64 visit_f64 "f64" 1.0;
        deserialize_char visit_char "char" 'a';
        deserialize_bytes visit_bytes "bytes" &[];
        deserialize_byte_buf visit_bytes "bytes" &[];
    }

    fn deserialize_str<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.found("string");
        self.last_text = Some(self.place.clone());
        visitor.visit_str(&texts()[self.tried.get(&self.place).copied().unwrap_or(0)])
    }

    fn deserialize_string<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.deserialize_str(visitor)
    }

    fn deserialize_unit<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.found("()");
        visitor.visit_unit()
    }

    fn deserialize_unit_struct<V: Visitor<'de>>(self, _: &str, visitor: V) -> Result<V::Value, Error> {
        self.deserialize_unit(visitor)
    }

    fn deserialize_ignored_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.deserialize_unit(visitor)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        if self.is_recursing {
            return visitor.visit_none();
        }
        let value = visitor.visit_some(&mut *self)?;
        if self.kind.ends_with('?') || self.kind == "()" {
            self.last_text = None;
            return Err(Error::custom("MessagePack has one nil, so Some(None) and Some(()) would be read as None"));
        }
        self.found(format!("{}?", self.kind));
        Ok(value)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(self, _: &str, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_newtype_struct(self)
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        let (value, kinds) = self.elements(usize::from(!self.is_recursing), |elements| visitor.visit_seq(elements))?;
        self.found(format!("[{kinds}]"));
        Ok(value)
    }

    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        let (value, kinds) =
            self.elements(2 * usize::from(!self.is_recursing), |elements| visitor.visit_map(elements))?;
        self.found(format!("{{{kinds}}}"));
        Ok(value)
    }

    fn deserialize_tuple<V: Visitor<'de>>(self, len: usize, visitor: V) -> Result<V::Value, Error> {
        let (value, kinds) = self.elements(len, |elements| visitor.visit_seq(elements))?;
        self.found(format!("({kinds})"));
        Ok(value)
    }

    fn deserialize_tuple_struct<V: Visitor<'de>>(self, _: &str, len: usize, visitor: V) -> Result<V::Value, Error> {
        self.deserialize_tuple(len, visitor)
    }

    fn deserialize_struct<V: Visitor<'de>>(self, name: &str, names: &[&str], visitor: V) -> Result<V::Value, Error> {
        self.within(name, |tracer, name| tracer.fields(name, names, visitor))
    }

    fn deserialize_enum<V: Visitor<'de>>(self, name: &str, variants: &[&str], visitor: V) -> Result<V::Value, Error> {
        self.within(name, |tracer, name| {
            if variants.is_empty() {
                tracer.impossible.insert(tracer.place.clone());
            }
            let is_possible = |variant: &&&str| !tracer.impossible.contains(&format!("{name}/{variant}"));
            let variants: Vec<&str> = variants.iter().filter(is_possible).copied().collect();
            let finished = tracer.finished.get(name).copied().unwrap_or(0);
            let is_new = finished < variants.len() && !tracer.is_recursing;
            let variant = variants.get(if is_new { finished } else { 0 }).ok_or(Error::custom("an empty enum"))?;
            let had_more = std::mem::take(&mut tracer.has_more);
            tracer.place = format!("{name}/{variant}");
            let value = visitor.visit_enum(Variant { name: tracer.place.clone(), variant, tracer })?;
            if is_new && !tracer.has_more {
                tracer.finished.insert(name.to_owned(), finished + 1);
                tracer.has_more = finished + 1 < variants.len();
            }
            tracer.has_more |= had_more;
            Ok(value)
        })
    }

    fn deserialize_any<V: Visitor<'de>>(self, _: V) -> Result<V::Value, Error> {
        self.last_text = None;
        Err(Error::custom("an untagged or flattened type has no fixed shape"))
    }

    fn deserialize_identifier<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.deserialize_any(visitor)
    }
}

/// The elements of a list or a tuple, or the key and the value of a map.
struct Elements<'a> {
    tracer: &'a mut Tracer,
    place: String,
    left: usize,
    kinds: Vec<String>,
}

impl<'de> SeqAccess<'de> for Elements<'_> {
    type Error = Error;

    fn next_element_seed<T: DeserializeSeed<'de>>(&mut self, seed: T) -> Result<Option<T::Value>, Error> {
        let Some(left) = self.left.checked_sub(1) else { return Ok(None) };
        self.left = left;
        self.tracer.place = format!("{}[{}]", self.place, self.kinds.len());
        let value = seed.deserialize(&mut *self.tracer)?;
        self.kinds.push(self.tracer.kind.clone());
        Ok(Some(value))
    }
}

impl<'de> MapAccess<'de> for Elements<'_> {
    type Error = Error;

    fn next_key_seed<K: DeserializeSeed<'de>>(&mut self, seed: K) -> Result<Option<K::Value>, Error> {
        self.next_element_seed(seed)
    }

    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value, Error> {
        self.next_element_seed(seed)?.ok_or(Error::custom("a value without a key"))
    }
}

struct Fields<'a> {
    tracer: &'a mut Tracer,
    owner: &'a str,
    /// The fields still to read, the next one last.
    names: Vec<&'a str>,
}

impl<'de> MapAccess<'de> for Fields<'_> {
    type Error = Error;

    fn next_key_seed<K: DeserializeSeed<'de>>(&mut self, seed: K) -> Result<Option<K::Value>, Error> {
        self.tracer.last_text = None;
        self.names.last().map(|name| seed.deserialize(StrDeserializer::new(name))).transpose()
    }

    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value, Error> {
        let name = self.names.pop().ok_or(Error::custom("a value without a key"))?;
        let field = format!("{}.{name}", self.owner);
        self.tracer.place.clone_from(&field);
        let value = seed.deserialize(&mut *self.tracer)?;
        if name != UNKNOWN_FIELD {
            self.tracer.note(&field, &self.tracer.kind.clone());
        }
        Ok(value)
    }
}

struct Variant<'a> {
    tracer: &'a mut Tracer,
    variant: &'a str,
    /// `Enum/Variant`.
    name: String,
}

impl<'de> EnumAccess<'de> for Variant<'_> {
    type Error = Error;
    type Variant = Self;

    fn variant_seed<V: DeserializeSeed<'de>>(self, seed: V) -> Result<(V::Value, Self), Error> {
        Ok((seed.deserialize(StrDeserializer::new(self.variant))?, self))
    }
}

impl<'de> VariantAccess<'de> for Variant<'_> {
    type Error = Error;

    fn unit_variant(self) -> Result<(), Error> {
        self.tracer.note(&self.name, "-");
        Ok(())
    }

    fn newtype_variant_seed<T: DeserializeSeed<'de>>(self, seed: T) -> Result<T::Value, Error> {
        let value = seed.deserialize(&mut *self.tracer)?;
        self.tracer.note(&self.name, &self.tracer.kind.clone());
        Ok(value)
    }

    fn tuple_variant<V: Visitor<'de>>(self, len: usize, visitor: V) -> Result<V::Value, Error> {
        let value = self.tracer.deserialize_tuple(len, visitor)?;
        self.tracer.note(&self.name, &self.tracer.kind.clone());
        Ok(value)
    }

    fn struct_variant<V: Visitor<'de>>(self, names: &[&str], visitor: V) -> Result<V::Value, Error> {
        self.tracer.note(&self.name, "{}");
        self.tracer.fields(&self.name, names, visitor)
    }
}
