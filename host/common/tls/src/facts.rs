//! Reads the names and the expiry of a certificate (RFC 5280), which rustls does not tell. Nothing is verified here.

use std::net::IpAddr;

/// DER tags.
const UTC_TIME: u8 = 0x17;
const VERSION: u8 = 0xa0;
const EXTENSIONS: u8 = 0xa3;
const DNS_NAME: u8 = 0x82;
const IP_ADDRESS: u8 = 0x87;

/// The object identifier 2.5.29.17.
const SUBJECT_ALTERNATIVE_NAME: &[u8] = &[0x55, 0x1d, 0x11];

/// What a certificate says about itself.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CertificateFacts {
    /// The host names and addresses that it is valid for.
    pub names: Vec<String>,
    /// The end of its validity, in seconds since 1970.
    pub expires_at_s: i64,
}

impl CertificateFacts {
    pub(crate) fn of(der: &[u8]) -> Option<Self> {
        let (_, signed) = elements(elements(der).next()?.1).next()?;
        // After the version come the serial number, the algorithm, the issuer and the validity.
        let mut fields = elements(signed).skip_while(|(tag, _)| *tag == VERSION);
        let (tag, not_after) = elements(fields.nth(3)?.1).nth(1)?;
        let names = fields.find(|(tag, _)| *tag == EXTENSIONS).and_then(|(_, extensions)| names(extensions));
        Some(Self { names: names.unwrap_or_default(), expires_at_s: seconds(tag, not_after)? })
    }
}

/// Returns the tag and the contents of each element. Ends at the first malformed one.
fn elements(mut bytes: &[u8]) -> impl Iterator<Item = (u8, &[u8])> {
    std::iter::from_fn(move || {
        let (&[tag, first], rest) = bytes.split_first_chunk()?;
        let (length, rest) = match first {
            0..=0x7f => (usize::from(first), rest),
            0x81..=0x83 => {
                let (digits, rest) = rest.split_at_checked(usize::from(first - 0x80))?;
                (digits.iter().fold(0, |length, digit| length << 8 | usize::from(*digit)), rest)
            }
            _ => return None,
        };
        let (contents, rest) = rest.split_at_checked(length)?;
        bytes = rest;
        Some((tag, contents))
    })
}

fn names(extensions: &[u8]) -> Option<Vec<String>> {
    let is_names = |extension: &&[u8]| elements(extension).next().is_some_and(|(_, id)| id == SUBJECT_ALTERNATIVE_NAME);
    let extension = elements(elements(extensions).next()?.1).map(|(_, extension)| extension).find(is_names)?;
    let (_, list) = elements(elements(extension).last()?.1).next()?;
    let names = elements(list).filter_map(|(tag, name)| match tag {
        DNS_NAME => str::from_utf8(name).ok().map(str::to_owned),
        IP_ADDRESS => {
            let v4 = <[u8; 4]>::try_from(name).map(IpAddr::from);
            v4.or_else(|_| <[u8; 16]>::try_from(name).map(IpAddr::from)).ok().map(|address| address.to_string())
        }
        _ => None,
    });
    Some(names.collect())
}

/// Converts `YYMMDDHHMMSSZ` or `YYYYMMDDHHMMSSZ` to seconds since 1970.
fn seconds(tag: u8, time: &[u8]) -> Option<i64> {
    let pairs = time.strip_suffix(b"Z")?.chunks(2).map(|pair| str::from_utf8(pair).ok()?.parse().ok());
    let pairs: Vec<i64> = pairs.collect::<Option<_>>()?;
    let (year, rest) = match (tag, pairs.as_slice()) {
        (UTC_TIME, [year, rest @ ..]) => (if *year < 50 { 2000 + year } else { 1900 + year }, rest),
        (_, [century, year, rest @ ..]) => (100 * century + year, rest),
        _ => return None,
    };
    let &[month, day, hour, minute, second] = rest else { return None };
    // Years begin in March here, so that the leap day comes last.
    let (year, month) = if month > 2 { (year, month - 3) } else { (year - 1, month + 9) };
    let days = 365 * year + year / 4 - year / 100 + year / 400 + (153 * month + 2) / 5 + day - 719_469;
    Some(((days * 24 + hour) * 60 + minute) * 60 + second)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use std::time::Duration;

    use rcgen::{CertificateParams, KeyPair, date_time_ymd};

    use super::*;

    #[test]
    fn names_and_expiry_are_those_that_rcgen_wrote() {
        let key = KeyPair::generate().unwrap();
        // The dates cross 2050, where the form of times changes, and 2100, which is no leap year.
        for step in 0..400u32 {
            let hosts = (0..step % 40).map(|number| format!("jm-{number}.example"));
            let others = ["10.0.0.1", "::1", "*.example"].into_iter().take(step as usize % 4);
            let names: Vec<String> = hosts.chain(others.map(str::to_owned)).collect();
            let mut params = CertificateParams::new(names.clone()).unwrap();
            params.not_after = date_time_ymd(1990, 1, 1) + Duration::from_secs(9_876_543) * step;
            let certificate = params.self_signed(&key).unwrap();
            let expected = CertificateFacts { names, expires_at_s: params.not_after.unix_timestamp() };
            assert_eq!(CertificateFacts::of(certificate.der()), Some(expected));
            assert_eq!(CertificateFacts::of(&certificate.der()[..step as usize % 200]), None);
        }
    }
}
