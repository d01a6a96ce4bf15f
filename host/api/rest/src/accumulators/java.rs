//! Values of accumulators as Java formats them: Flink shows this text, and its clients read the serialized objects.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use millrace_types::Accumulated;

/// The value of an accumulator: Java's `Long` or `Double`.
enum Number {
    Long(i64),
    Double(f64),
}

impl From<Accumulated> for Number {
    fn from(value: Accumulated) -> Self {
        match value {
            Accumulated::LongCounter(sum) => Self::Long(sum),
            Accumulated::DoubleCounter(number)
            | Accumulated::DoubleMinimum(number)
            | Accumulated::DoubleMaximum(number) => Self::Double(number),
            Accumulated::Average { count: 0, .. } => Self::Double(0.0),
            Accumulated::Average { sum, count } => Self::Double(sum / count as f64),
        }
    }
}

/// Formats the value like Java's `toString`.
pub(super) fn text(value: Accumulated) -> String {
    let number = match Number::from(value) {
        Number::Long(number) => return number.to_string(),
        Number::Double(number) => number,
    };
    if number.is_infinite() {
        return if number > 0.0 { "Infinity".to_owned() } else { "-Infinity".to_owned() };
    }
    if number.is_nan() || number == 0.0 || (1e-3..1e7).contains(&number.abs()) {
        return format!("{number:?}");
    }
    let text = format!("{number:E}");
    // Java writes at least one digit after the point.
    if text.contains('.') { text } else { text.replacen('E', ".0E", 1) }
}

/// Returns the value in Base64 as a Java object: a successful `OptionalFailure` around a `Long` or `Double`.
pub(super) fn serialized(value: Accumulated) -> String {
    // The bytes before the value's class: the stream header and the start of the `OptionalFailure` object. They hold
    // its `serialVersionUID`, the flag for custom serialization, and its only field, which is null.
    const OPTIONAL_FAILURE: &[u8] = b"\xac\xed\0\x05sr\0\x25org.apache.flink.util.OptionalFailure\
        \0\0\0\0\0\0\0\x01\x03\0\x01L\0\x0cfailureCauset\0\x15Ljava/lang/Throwable;xpp";
    // A class descriptor: the `serialVersionUID` and a single field of eight bytes.
    const LONG: &[u8] = b"sr\0\x0ejava.lang.Long\x3b\x8b\xe4\x90\xcc\x8f\x23\xdf\x02\0\x01J\0\x05value";
    const DOUBLE: &[u8] = b"sr\0\x10java.lang.Double\x80\xb3\xc2\x4a\x29\x6b\xfb\x04\x02\0\x01D\0\x05value";
    // The superclass of both. The bytes of the field follow, then the end of the object.
    const NUMBER: &[u8] = b"xr\0\x10java.lang.Number\x86\xac\x95\x1d\x0b\x94\xe0\x8b\x02\0\0xp";
    const END: &[u8] = b"x";
    let (class, bytes) = match Number::from(value) {
        Number::Long(number) => (LONG, number.to_be_bytes()),
        Number::Double(number) => (DOUBLE, number.to_be_bytes()),
    };
    BASE64_STANDARD.encode([OPTIONAL_FAILURE, class, NUMBER, &bytes, END].concat())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn numbers_read_as_javas() {
        for (number, expected) in [
            (0.0, "0.0"),
            (3.0, "3.0"),
            (-0.001, "-0.001"),
            (1.5e-5, "1.5E-5"),
            (1_234_567.0, "1234567.0"),
            (12_345_678.0, "1.2345678E7"),
            (1e21, "1.0E21"),
            (f64::INFINITY, "Infinity"),
            (f64::NEG_INFINITY, "-Infinity"),
            (f64::NAN, "NaN"),
        ] {
            assert_eq!(text(Accumulated::DoubleCounter(number)), expected);
        }
        assert_eq!(text(Accumulated::Average { sum: 7.0, count: 2 }), "3.5");
        assert_eq!(text(Accumulated::Average { sum: 0.0, count: 0 }), "0.0");
        assert_eq!(text(Accumulated::LongCounter(-5)), "-5");
    }

    /// The expected bytes are Flink 2.3's serialization of `OptionalFailure.of(5L)` and `OptionalFailure.of(3.5)`.
    #[test]
    fn objects_are_those_of_flink() {
        let long = "rO0ABXNyACVvcmcuYXBhY2hlLmZsaW5rLnV0aWwuT3B0aW9uYWxGYWlsdXJlAAAAAAAAAAEDAAFMAAxmYWlsdXJlQ2F1c2V0ABVM\
            amF2YS9sYW5nL1Rocm93YWJsZTt4cHBzcgAOamF2YS5sYW5nLkxvbmc7i+SQzI8j3wIAAUoABXZhbHVleHIAEGphdmEubGFuZy5O\
            dW1iZXKGrJUdC5TgiwIAAHhwAAAAAAAAAAV4";
        assert_eq!(serialized(Accumulated::LongCounter(5)), long);
        let double = "rO0ABXNyACVvcmcuYXBhY2hlLmZsaW5rLnV0aWwuT3B0aW9uYWxGYWlsdXJlAAAAAAAAAAEDAAFMAAxmYWlsdXJlQ2F1c2V0ABVM\
            amF2YS9sYW5nL1Rocm93YWJsZTt4cHBzcgAQamF2YS5sYW5nLkRvdWJsZYCzwkopa/sEAgABRAAFdmFsdWV4cgAQamF2YS5sYW5n\
            Lk51bWJlcoaslR0LlOCLAgAAeHBADAAAAAAAAHg=";
        assert_eq!(serialized(Accumulated::Average { sum: 7.0, count: 2 }), double);
    }
}
