//! URLs and IPv4 addresses, as text.

use std::fmt::Write;
use std::net::Ipv4Addr;

use crate::function::{BIGINT, Function, STRING, strict, string, string_or_null};
use crate::limits::check_size;
use crate::numerals::{all_digits, from_hex};
use crate::value::Value;

pub const FUNCTIONS: &[Function] =
    &[
        strict("PARSE_URL", "STRING, STRING, STRING?", STRING, |a| {
            let part = part(a[0].str().trim_ascii(), a[1].str());
            match (a[1].str(), a.get(2)) {
                ("PROTOCOL", None) => string_or_null(part.map(str::to_ascii_lowercase).as_deref()),
                (_, None) => string_or_null(part),
                ("QUERY", Some(key)) => string_or_null(part.and_then(|query| {
                    query.split('&').find_map(|pair| pair.strip_prefix(key.str())?.strip_prefix('='))
                })),
                _ => Ok(Value::Null),
            }
        }),
        strict("URL_ENCODE", "STRING", STRING, |a| {
            let mut out = String::new();
            for &byte in a[0].bytes() {
                match byte {
                    b' ' => out.push('+'),
                    _ if byte.is_ascii_alphanumeric() || b"-_.*".contains(&byte) => out.push(byte.into()),
                    _ => _ = write!(out, "%{byte:02X}"),
                }
            }
            check_size(out.len() as u64)?;
            string(&out)
        }),
        strict("URL_DECODE", "STRING", STRING, |a| {
            decode(a[0].bytes()).map_or(Ok(Value::Null), |bytes| string(&String::from_utf8_lossy(&bytes)))
        }),
        strict("INET_ATON", "STRING", BIGINT, |a| Ok(address(a[0].str()).map_or(Value::Null, Value::Int))),
        strict("INET_NTOA", "INTEGER", STRING, |a| {
            u32::try_from(a[0].int()).map_or(Ok(Value::Null), |number| string(&Ipv4Addr::from(number).to_string()))
        }),
    ];

fn cut(text: &str, separator: char) -> (&str, Option<&str>) {
    text.split_once(separator).map_or((text, None), |(before, after)| (before, Some(after)))
}

/// Cuts as `java.net.URL`, which neither normalises nor decodes.
fn part<'a>(url: &'a str, name: &str) -> Option<&'a str> {
    let (protocol, rest) = url.split_once(':')?;
    ["http", "https", "ftp", "file", "mailto"].iter().find(|known| known.eq_ignore_ascii_case(protocol))?;
    let (rest, fragment) = cut(rest, '#');
    let split = rest.strip_prefix("//").map(|rest| rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len())));
    let (authority, file) = split.unwrap_or(("", rest));
    let (user, server) = authority.rsplit_once('@').map_or((None, authority), |(user, server)| (Some(user), server));
    let host_end = if server.starts_with('[') { server.find(']')? + 1 } else { cut(server, ':').0.len() };
    let (host, port) = server.split_at(host_end);
    match name {
        _ if !port.is_empty() && !all_digits(port.strip_prefix(':')?) => None,
        "PROTOCOL" => Some(protocol),
        "AUTHORITY" => split.map(|_| authority),
        "USERINFO" => user,
        "HOST" => Some(host),
        "FILE" => Some(file),
        "PATH" => Some(cut(file, '?').0),
        "QUERY" => cut(file, '?').1,
        "REF" => fragment,
        _ => None,
    }
}

fn decode(text: &[u8]) -> Option<Vec<u8>> {
    let mut out = Vec::with_capacity(text.len());
    let mut bytes = text.iter().copied();
    while let Some(byte) = bytes.next() {
        match byte {
            b'+' => out.push(b' '),
            b'%' => out.extend(from_hex(&[bytes.next()?, bytes.next()?])?),
            _ => out.push(byte),
        }
    }
    Some(out)
}

/// In a short form such as `127.1`, the last number is the last byte.
fn address(text: &str) -> Option<i64> {
    let mut numbers = text.split('.').map(|part| part.parse::<u8>().ok().filter(|_| all_digits(part)));
    let mut bytes = [0, 0, 0, numbers.next_back()??];
    for (at, number) in numbers.enumerate() {
        *bytes[..3].get_mut(at)? = number?;
    }
    Some(u32::from_be_bytes(bytes).into())
}
