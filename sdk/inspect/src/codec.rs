//! The stored form of the SDK's values. Snapshots hold it, so it never changes. `sdk/rust/tests/inspect.rs` compares this
//! reader with the SDK's writer.

/// The bytes that are left to read.
pub struct Reader<'a>(pub &'a [u8]);

impl<'a> Reader<'a> {
    fn take(&mut self, count: usize) -> Option<&'a [u8]> {
        self.0.split_off(..count)
    }

    /// Reads a length or a variant's number.
    pub fn length(&mut self) -> Option<usize> {
        let mut value = 0u64;
        for shift in [0, 7, 14, 21, 28] {
            let byte = u8::read(self)?;
            value |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 {
                return u32::try_from(value).ok().filter(|_| byte != 0 || shift == 0).map(|value| value as usize);
            }
        }
        None
    }

    /// Reads the number of items, unless there are fewer bytes.
    pub fn count(&mut self) -> Option<usize> {
        self.length().filter(|count| *count <= self.0.len())
    }
}

pub fn write_length(mut value: usize, out: &mut Vec<u8>) {
    while value >= 0x80 {
        out.push(value as u8 | 0x80);
        value >>= 7;
    }
    out.push(value as u8);
}

/// A type that has a stored form.
pub trait Stored: Sized {
    fn read(input: &mut Reader<'_>) -> Option<Self>;

    fn write(&self, out: &mut Vec<u8>);

    /// Reads a value that fills the bytes.
    fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let mut input = Reader(bytes);
        Self::read(&mut input).filter(|_| input.0.is_empty())
    }

    fn to_bytes(&self) -> Vec<u8> {
        let mut out = Vec::new();
        self.write(&mut out);
        out
    }
}

macro_rules! numbers {
    ($($number:ty),*) => {$(
        impl Stored for $number {
            fn read(input: &mut Reader<'_>) -> Option<Self> {
                input.take(size_of::<Self>())?.try_into().ok().map(Self::from_le_bytes)
            }

            fn write(&self, out: &mut Vec<u8>) {
                out.extend(self.to_le_bytes());
            }
        }
    )*};
}
numbers!(u8, i8, u16, i16, u32, i32, u64, i64, u128, i128, f32, f64);

macro_rules! tuples {
    ($(($($part:ident $at:tt),*)),*) => {$(
        impl<$($part: Stored),*> Stored for ($($part,)*) {
            fn read(_input: &mut Reader<'_>) -> Option<Self> {
                Some(($($part::read(_input)?,)*))
            }

            fn write(&self, _out: &mut Vec<u8>) {
                $(self.$at.write(_out);)*
            }
        }
    )*};
}
tuples!((), (A 0, B 1), (A 0, B 1, C 2, D 3));

impl Stored for bool {
    fn read(input: &mut Reader<'_>) -> Option<Self> {
        u8::read(input).filter(|byte| *byte < 2).map(|byte| byte == 1)
    }

    fn write(&self, out: &mut Vec<u8>) {
        out.push(u8::from(*self));
    }
}

impl Stored for char {
    fn read(input: &mut Reader<'_>) -> Option<Self> {
        Self::from_u32(u32::read(input)?)
    }

    fn write(&self, out: &mut Vec<u8>) {
        u32::from(*self).write(out);
    }
}

impl Stored for String {
    fn read(input: &mut Reader<'_>) -> Option<Self> {
        let length = input.length()?;
        Self::from_utf8(input.take(length)?.to_vec()).ok()
    }

    fn write(&self, out: &mut Vec<u8>) {
        write_length(self.len(), out);
        out.extend(self.as_bytes());
    }
}

impl<T: Stored> Stored for Option<T> {
    fn read(input: &mut Reader<'_>) -> Option<Self> {
        if bool::read(input)? { T::read(input).map(Some) } else { Some(None) }
    }

    fn write(&self, out: &mut Vec<u8>) {
        self.is_some().write(out);
        self.iter().for_each(|value| value.write(out));
    }
}

impl<T: Stored> Stored for Vec<T> {
    fn read(input: &mut Reader<'_>) -> Option<Self> {
        (0..input.count()?).map(|_| T::read(input)).collect()
    }

    fn write(&self, out: &mut Vec<u8>) {
        write_length(self.len(), out);
        self.iter().for_each(|item| item.write(out));
    }
}

/// Reads a record in the edge format `fields`.
pub(crate) fn fields(input: &mut Reader<'_>) -> Option<Vec<String>> {
    let ends: Vec<u32> = (0..u32::read(input)?).map(|_| u32::read(input)).collect::<Option<_>>()?;
    let starts = [0].into_iter().chain(ends.iter().copied());
    let field =
        |(start, end): (u32, &u32)| String::from_utf8(input.take(end.checked_sub(start)? as usize)?.into()).ok();
    starts.zip(&ends).map(field).collect()
}
