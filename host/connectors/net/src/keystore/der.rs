//! Takes values in ASN.1's DER apart.

pub const INTEGER: u8 = 0x02;
pub const OCTETS: u8 = 0x04;
pub const OID: u8 = 0x06;
pub const SEQUENCE: u8 = 0x30;

/// The tags of `[0]`: around another value, and in place of a string's own tag.
pub const EXPLICIT: u8 = 0xa0;
pub const IMPLICIT: u8 = 0x80;

/// Unread values.
#[derive(Clone, Copy)]
pub struct Der<'a>(pub &'a [u8]);

impl<'a> Der<'a> {
    /// Returns the content of the next value, which must have this tag. Consumes nothing if it fails.
    pub fn take(&mut self, tag: u8) -> Result<&'a [u8], String> {
        let split = || {
            let (&first, rest) = self.0.strip_prefix(&[tag])?.split_first()?;
            let (length, rest) = match first {
                0..=0x7f => (usize::from(first), rest),
                0x81..=0x84 => {
                    let (digits, rest) = rest.split_at_checked(usize::from(first & 0x7f))?;
                    (digits.iter().fold(0, |length, digit| (length << 8) | usize::from(*digit)), rest)
                }
                _ => return None,
            };
            rest.split_at_checked(length)
        };
        let (content, rest) = split().ok_or("it is damaged, or not a keystore")?;
        self.0 = rest;
        Ok(content)
    }

    /// Returns the values inside the next value.
    pub fn enter(&mut self, tag: u8) -> Result<Self, String> {
        self.take(tag).map(Der)
    }

    /// Returns the next value, an integer that is not negative. Saturates if it is too large.
    pub fn number(&mut self) -> Result<u32, String> {
        let digits = self.take(INTEGER)?.iter();
        Ok(digits.fold(0_u32, |number, digit| number.saturating_mul(256).saturating_add(u32::from(*digit))))
    }
}
