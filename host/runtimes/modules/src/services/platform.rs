//! What runtimes in Wasm lack, from well-kept crates: a log, random bytes, URLs, and the services of the other modules.

use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use millrace::{Error, Result};
use serde::Deserialize;
use serde_json::{Value, json};
use url::{Url, quirks};

use crate::{compression, crypto, files, http, variables, zones};

/// The most that `blocking-write-and-flush` takes.
const WRITE_BYTES: usize = 4096;

/// The host gives this argument to an interpreter that loads in order to run operators.
const OPERATOR_ARGUMENT: &str = "--operators";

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
    /// Parses a URL relative to a base, and then sets a part. Returns its parts as browsers name them, or `null`.
    Url(String, Option<String>, Option<(String, String)>),
    /// Returns `[name, offset in seconds, abbreviation, is summer time, from, until]` of a time zone at a time, or `null`.
    /// The times are milliseconds since 1970; `from` and `until` limit the answer.
    Zone(String, i64),
    /// Like `Zone`, for a value of the variable `TZ`. A POSIX rule has no name.
    LocalZone(String, i64),
    /// Returns the environment variables as `[name, value]` pairs. Takes the names that the builder has looked up.
    Variables(Vec<String>),
    /// Returns `[name, value or null]` for each variable: first for all, and later for those that differ from that answer.
    ChangedVariables(()),
    /// Returns whether the application is loading in order to run operators, and so has been built before.
    WasBuilt(()),
    Http(http::Request),
    /// A step of a request that a timer can interrupt.
    Exchange(http::Step),
    Crypto(crypto::Request),
    Compression(compression::Request),
    Files(files::Request),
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
        Request::Url(text, base, change) => url(&text, base.as_deref(), change).unwrap_or_default(),
        Request::Zone(name, at_ms) => zones::period(&name, at_ms).unwrap_or_default(),
        Request::LocalZone(variable, at_ms) => zones::local_period(&variable, at_ms).unwrap_or_default(),
        Request::Variables(read_by_builder) => variables::all(&read_by_builder)?,
        Request::ChangedVariables(()) => variables::changed()?,
        Request::WasBuilt(()) => {
            wasip2::cli::environment::get_arguments().iter().any(|it| it == OPERATOR_ARGUMENT).into()
        }
        Request::Http(request) => http::send(request)?,
        Request::Exchange(step) => http::advance(step)?,
        Request::Crypto(request) => crypto::answer(request)?,
        Request::Compression(request) => compression::answer(request)?,
        Request::Files(request) => files::answer(request)?,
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
