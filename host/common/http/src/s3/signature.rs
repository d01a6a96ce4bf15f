//! Signs requests to S3 with Signature Version 4.
//!
//! The signer of `object_store` always takes the machine's time, so it cannot make up for a wrong clock.

use std::fmt;

use hyper::header::{AUTHORIZATION, CONTENT_LENGTH, HeaderName, HeaderValue, USER_AGENT};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use reqwest::Url;
use ring::{digest, hmac};

use crate::transfer::{Repeatable, Unanswered};

const ALGORITHM: &str = "AWS4-HMAC-SHA256";

const BODY_HASH: HeaderName = HeaderName::from_static("x-amz-content-sha256");
const TIME: HeaderName = HeaderName::from_static("x-amz-date");
const TOKEN: HeaderName = HeaderName::from_static("x-amz-security-token");

/// Proxies may change these.
const UNSIGNED_HEADERS: [HeaderName; 3] = [AUTHORIZATION, CONTENT_LENGTH, USER_AGENT];

const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');

/// The credentials of an AWS user or role.
#[derive(Clone, PartialEq, Eq)]
pub struct Keys {
    pub id: String,
    pub secret: String,
    /// Only temporary keys have one.
    pub token: Option<String>,
}

impl fmt::Debug for Keys {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Keys").finish_non_exhaustive()
    }
}

impl Keys {
    /// Checks that the id and the token fit into a header. `object_store` panics otherwise.
    ///
    /// # Errors
    /// What is wrong, without the values.
    pub fn checked(self) -> Result<Self, String> {
        let is_valid = |text: &str| !text.contains(char::is_control);
        if is_valid(&self.id) && self.token.as_deref().is_none_or(is_valid) {
            return Ok(self);
        }
        Err("the access key or the session token contains a line break or another control character".to_owned())
    }
}

/// Signs a request, replacing any earlier signature. `time` is in UTC and has the form `20260131T080000Z`.
///
/// # Errors
/// If the URL, the keys or the region cannot be sent.
pub fn sign(request: &mut Repeatable, keys: &Keys, region: &str, time: &str) -> Result<(), Unanswered> {
    let url = Url::parse(&request.uri().to_string()).map_err(|error| unsignable(&error))?;
    if !request.headers().contains_key(BODY_HASH) {
        let mut hash = digest::Context::new(&digest::SHA256);
        request.body().iter().for_each(|chunk| hash.update(chunk));
        set_header(request, BODY_HASH, &hex(hash.finish()))?;
    }
    set_header(request, TIME, time)?;
    match &keys.token {
        Some(token) => set_header(request, TOKEN, token)?,
        None => drop(request.headers_mut().remove(TOKEN)),
    }

    let headers = canonical_headers(request, &url);
    let names = headers.iter().map(|(name, _)| name.as_str()).collect::<Vec<_>>().join(";");
    let lines: String = headers.iter().map(|(name, value)| format!("{name}:{value}\n")).collect();
    let body_hash = String::from_utf8_lossy(request.headers()[BODY_HASH].as_bytes());
    let query = canonical_query(&url);
    let canonical = format!("{}\n{}\n{query}\n{lines}\n{names}\n{body_hash}", request.method(), url.path());

    let day = time.split('T').next().unwrap_or_default();
    let scope = format!("{day}/{region}/s3/aws4_request");
    let text = format!("{ALGORITHM}\n{time}\n{scope}\n{}", hex(digest::digest(&digest::SHA256, canonical.as_bytes())));

    // Each step's result is the key of the next, and the last result is the signature.
    let mut signature = format!("AWS4{}", keys.secret).into_bytes();
    for step in [day, region, "s3", "aws4_request", &text] {
        signature = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &signature), step.as_bytes()).as_ref().to_vec();
    }

    let (id, signature) = (&keys.id, hex(signature));
    let authorization = format!("{ALGORITHM} Credential={id}/{scope}, SignedHeaders={names}, Signature={signature}");
    set_header(request, AUTHORIZATION, &authorization)
}

/// Returns the signed headers in their order. No request of ours has a header twice.
fn canonical_headers(request: &Repeatable, url: &Url) -> Vec<(String, String)> {
    let host = url.host_str().unwrap_or_default();
    let host = url.port().map_or_else(|| host.to_owned(), |port| format!("{host}:{port}"));

    let mut headers = vec![("host".to_owned(), host)];
    for (name, value) in request.headers().iter().filter(|(name, _)| !UNSIGNED_HEADERS.contains(name)) {
        let value = String::from_utf8_lossy(value.as_bytes());
        headers.push((name.to_string(), value.split_whitespace().collect::<Vec<_>>().join(" ")));
    }
    headers.sort();
    headers
}

fn canonical_query(url: &Url) -> String {
    let escaped = |text: &str| utf8_percent_encode(text, ESCAPED).to_string();
    let mut pairs: Vec<_> = url.query_pairs().map(|(name, value)| (escaped(&name), escaped(&value))).collect();
    pairs.sort();
    pairs.iter().map(|(name, value)| format!("{name}={value}")).collect::<Vec<_>>().join("&")
}

pub(super) fn set_header(request: &mut Repeatable, name: HeaderName, value: &str) -> Result<(), Unanswered> {
    let value = HeaderValue::from_str(value).map_err(|error| unsignable(&error))?;
    request.headers_mut().insert(name, value);
    Ok(())
}

fn unsignable(reason: &dyn fmt::Display) -> Unanswered {
    Unanswered::Invalid(format!("the request cannot be signed: {reason}"))
}

fn hex(bytes: impl AsRef<[u8]>) -> String {
    bytes.as_ref().iter().map(|byte| format!("{byte:02x}")).collect()
}
