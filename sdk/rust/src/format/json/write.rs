//! Writes NaN and infinity by name, wherever they are in a value.

use serde::ser::{self, Serialize, Serializer};

/// Wraps a value or a part of a serializer, and passes everything on except floats that are not finite.
pub(super) struct NamingFloats<T>(pub T);

fn name(number: f64) -> &'static str {
    match number {
        f64::INFINITY => "Infinity",
        f64::NEG_INFINITY => "-Infinity",
        _ => "NaN",
    }
}

impl<T: Serialize + ?Sized> Serialize for NamingFloats<&T> {
    #[inline]
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.0.serialize(NamingFloats(serializer))
    }
}

/// Methods without a nested value.
macro_rules! plain {
    ($($method:ident($($name:ident: $type:ty),*);)*) => {$(
        #[inline]
        fn $method(self, $($name: $type),*) -> Result<S::Ok, S::Error> {
            self.0.$method($($name),*)
        }
    )*};
}

/// Methods whose last argument is a nested value.
macro_rules! nested {
    ($($method:ident($($name:ident: $type:ty),*);)*) => {$(
        #[inline]
        fn $method<T: Serialize + ?Sized>(self, $($name: $type,)* value: &T) -> Result<S::Ok, S::Error> {
            self.0.$method($($name,)* &NamingFloats(value))
        }
    )*};
}

/// Methods that begin a value with several parts.
macro_rules! begin {
    ($($method:ident($($name:ident: $type:ty),*) -> $parts:ident;)*) => {$(
        type $parts = NamingFloats<S::$parts>;

        #[inline]
        fn $method(self, $($name: $type),*) -> Result<Self::$parts, S::Error> {
            self.0.$method($($name),*).map(NamingFloats)
        }
    )*};
}

impl<S: Serializer> Serializer for NamingFloats<S> {
    type Ok = S::Ok;
    type Error = S::Error;

    #[inline]
    fn serialize_f32(self, number: f32) -> Result<S::Ok, S::Error> {
        if number.is_finite() { self.0.serialize_f32(number) } else { self.0.serialize_str(name(number.into())) }
    }

    #[inline]
    fn serialize_f64(self, number: f64) -> Result<S::Ok, S::Error> {
        if number.is_finite() { self.0.serialize_f64(number) } else { self.0.serialize_str(name(number)) }
    }

    fn collect_str<T: std::fmt::Display + ?Sized>(self, value: &T) -> Result<S::Ok, S::Error> {
        self.0.collect_str(value)
    }

    plain! {
        serialize_bool(value: bool);
        serialize_i8(value: i8);
        serialize_i16(value: i16);
        serialize_i32(value: i32);
        serialize_i64(value: i64);
        serialize_i128(value: i128);
        serialize_u8(value: u8);
        serialize_u16(value: u16);
        serialize_u32(value: u32);
        serialize_u64(value: u64);
        serialize_u128(value: u128);
        serialize_char(value: char);
        serialize_str(value: &str);
        serialize_bytes(value: &[u8]);
        serialize_none();
        serialize_unit();
        serialize_unit_struct(of: &'static str);
        serialize_unit_variant(of: &'static str, index: u32, variant: &'static str);
    }

    nested! {
        serialize_some();
        serialize_newtype_struct(of: &'static str);
        serialize_newtype_variant(of: &'static str, index: u32, variant: &'static str);
    }

    begin! {
        serialize_seq(len: Option<usize>) -> SerializeSeq;
        serialize_tuple(len: usize) -> SerializeTuple;
        serialize_tuple_struct(of: &'static str, len: usize) -> SerializeTupleStruct;
        serialize_tuple_variant(of: &'static str, index: u32, variant: &'static str, len: usize) -> SerializeTupleVariant;
        serialize_map(len: Option<usize>) -> SerializeMap;
        serialize_struct(of: &'static str, len: usize) -> SerializeStruct;
        serialize_struct_variant(of: &'static str, index: u32, variant: &'static str, len: usize) -> SerializeStructVariant;
    }
}

/// The writers of values with several parts.
macro_rules! parts {
    ($($parts:ident { $($method:ident($($name:ident: $type:ty),*);)* })*) => {$(
        impl<S: ser::$parts> ser::$parts for NamingFloats<S> {
            type Ok = S::Ok;
            type Error = S::Error;

            $(
                #[inline]
                fn $method<T: Serialize + ?Sized>(&mut self, $($name: $type,)* value: &T) -> Result<(), S::Error> {
                    self.0.$method($($name,)* &NamingFloats(value))
                }
            )*

            #[inline]
            fn end(self) -> Result<S::Ok, S::Error> {
                self.0.end()
            }
        }
    )*};
}

parts! {
    SerializeSeq { serialize_element(); }
    SerializeTuple { serialize_element(); }
    SerializeTupleStruct { serialize_field(); }
    SerializeTupleVariant { serialize_field(); }
    SerializeMap { serialize_key(); serialize_value(); }
    SerializeStruct { serialize_field(field: &'static str); }
    SerializeStructVariant { serialize_field(field: &'static str); }
}
