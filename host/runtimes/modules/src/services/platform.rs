//! What runtimes in Wasm lack, from well-kept crates: a log, random bytes, digests, URLs, time zones and variables.

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use millrace::{Error, Result};
use serde::Deserialize;
use serde_json::{Value, json};
use sha2::Digest;
use url::{Url, quirks};

use crate::http;

/// The most that `blocking-write-and-flush` takes.
const WRITE_BYTES: usize = 4096;

/// A request that is not about state. Bytes are base64.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Request {
    /// Writes text to the task's log, as standard error if the flag is set.
    Print(String, bool),
    /// Returns this many random bytes.
    Random(u32),
    /// Waits for milliseconds.
    Sleep(u32),
    /// Returns the digest of bytes: `SHA-1`, `SHA-256`, `SHA-384` or `SHA-512`.
    Digest(String, String),
    /// Parses a URL relative to a base, and then sets a part. Returns its parts as browsers name them, or `null`.
    Url(String, Option<String>, Option<(String, String)>),
    /// Returns `[name, offset in seconds, abbreviation, is summer time, from, until]` of a time zone at a time, or `null`.
    /// The times are milliseconds since 1970; `from` and `until` limit the answer.
    Zone(String, i64),
    /// Returns the environment variables as `[name, value]` pairs. Takes the names that the builder has looked up.
    Variables(Vec<String>),
    Http(http::Request),
}

pub fn answer(request: Request) -> Result<Value> {
    Ok(match request {
        Request::Print(text, is_error) => {
            let stream = if is_error { wasip2::cli::stderr::get_stderr() } else { wasip2::cli::stdout::get_stdout() };
            let mut parts = text.as_bytes().chunks(WRITE_BYTES);
            parts.try_for_each(|part| stream.blocking_write_and_flush(part)).map_err(Error::msg)?;
            Value::Null
        }
        Request::Random(count) => BASE64.encode(wasip2::random::random::get_random_bytes(count.into())).into(),
        Request::Sleep(ms) => {
            wasip2::clocks::monotonic_clock::subscribe_duration(u64::from(ms) * 1_000_000).block();
            Value::Null
        }
        Request::Digest(algorithm, bytes) => digest(&algorithm, &BASE64.decode(bytes).map_err(Error::msg)?)?.into(),
        Request::Url(text, base, change) => url(&text, base.as_deref(), change).unwrap_or_default(),
        Request::Zone(name, at_ms) => zone(&name, at_ms).unwrap_or_default(),
        Request::Variables(read_by_builder) => variables(&read_by_builder)?,
        Request::Http(request) => http::send(request)?,
    })
}

/// Fails if the builder has missed a variable, because the application would silently continue with its default.
fn variables(read_by_builder: &[String]) -> Result<Value> {
    let variables = wasip2::cli::environment::get_environment();
    if let Some((name, _)) = variables.iter().find(|(name, _)| read_by_builder.contains(name)) {
        return Err(Error::msg(format_args!(
            "the application read the environment variable {name} while it was loading or building its graph, before \
             variables are set: read it inside an operator's function, or pass the value as an argument"
        )));
    }
    Ok(json!(variables))
}

fn digest(algorithm: &str, bytes: &[u8]) -> Result<String> {
    Ok(match algorithm {
        "SHA-1" => BASE64.encode(sha1::Sha1::digest(bytes)),
        "SHA-256" => BASE64.encode(sha2::Sha256::digest(bytes)),
        "SHA-384" => BASE64.encode(sha2::Sha384::digest(bytes)),
        "SHA-512" => BASE64.encode(sha2::Sha512::digest(bytes)),
        _ => return Err(Error::msg(format_args!("there is no digest {algorithm}"))),
    })
}

fn url(text: &str, base: Option<&str>, change: Option<(String, String)>) -> Option<Value> {
    let base = base.map(Url::parse).transpose().ok()?;
    let mut url = Url::options().base_url(base.as_ref()).parse(text).ok()?;
    if let Some((part, value)) = change {
        // As in browsers, a value that does not fit changes nothing.
        match part.as_str() {
            "protocol" => _ = quirks::set_protocol(&mut url, &value),
            "username" => _ = quirks::set_username(&mut url, &value),
            "password" => _ = quirks::set_password(&mut url, &value),
            "host" => _ = quirks::set_host(&mut url, &value),
            "hostname" => _ = quirks::set_hostname(&mut url, &value),
            "port" => _ = quirks::set_port(&mut url, &value),
            "pathname" => quirks::set_pathname(&mut url, &value),
            "search" => quirks::set_search(&mut url, &value),
            "hash" => quirks::set_hash(&mut url, &value),
            _ => return None,
        }
    }
    Some(json!({
        "href": quirks::href(&url),
        "origin": quirks::origin(&url),
        "protocol": quirks::protocol(&url),
        "username": quirks::username(&url),
        "password": quirks::password(&url),
        "host": quirks::host(&url),
        "hostname": quirks::hostname(&url),
        "port": quirks::port(&url),
        "pathname": quirks::pathname(&url),
        "search": quirks::search(&url),
        "hash": quirks::hash(&url),
    }))
}

fn zone(name: &str, at_ms: i64) -> Option<Value> {
    let zone = jiff::tz::db().get(name).ok().filter(|zone| !zone.is_unknown())?;
    let (min, max) = (jiff::Timestamp::MIN.as_second(), jiff::Timestamp::MAX.as_second() - 1);
    let second = at_ms.div_euclid(1_000).clamp(min, max);
    let (at, next) = (jiff::Timestamp::from_second(second).ok()?, jiff::Timestamp::from_second(second + 1).ok()?);
    let from = zone.preceding(next).next().map(|transition| transition.timestamp().as_millisecond());
    let until = zone.following(at).next().map(|transition| transition.timestamp().as_millisecond());
    let now = zone.to_offset_info(at);
    Some(json!([zone.iana_name(), now.offset().seconds(), now.abbreviation(), now.dst().is_dst(), from, until]))
}
