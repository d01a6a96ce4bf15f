//! The option `headers` of connectors that send HTTP requests.

use std::collections::BTreeMap;

use http::{HeaderMap, HeaderName, HeaderValue};
use millrace_connector_api::secret_text::SecretText;
use millrace_connector_api::{ConnectorError, Secrets};
use serde::Deserialize;

/// Maximum number of headers.
const HEADERS_MAX: usize = 50;

/// Headers that decide where a request goes or where it ends. With them, a job could reach another service behind the
/// same address or proxy than the one that was granted.
const RESERVED: [&str; 8] = [
    "host",
    "connection",
    "content-length",
    "transfer-encoding",
    "te",
    "upgrade",
    "proxy-authorization",
    "proxy-connection",
];

/// Endings of the names of headers that carry credentials.
const CONFIDENTIAL: [&str; 8] =
    ["authorization", "cookie", "api-key", "apikey", "subscription-key", "token", "secret", "password"];

/// Headers to add to each request.
#[derive(Debug, Clone, Default, Deserialize)]
#[serde(try_from = "BTreeMap<String, SecretText>")]
pub struct Headers(Vec<(HeaderName, SecretText)>);

impl TryFrom<BTreeMap<String, SecretText>> for Headers {
    type Error = String;

    fn try_from(given: BTreeMap<String, SecretText>) -> Result<Self, String> {
        if given.len() > HEADERS_MAX {
            return Err(format!("there are {} headers, but the limit is {HEADERS_MAX}", given.len()));
        }
        let check = |(name, value): (String, SecretText)| {
            // The name is not repeated, since it may be a whole header with its value.
            let name = HeaderName::try_from(name).map_err(|_| "a header name contains invalid characters")?;
            if RESERVED.contains(&name.as_str()) {
                return Err(format!("the header \"{name}\" cannot be set"));
            }
            if CONFIDENTIAL.iter().any(|ending| name.as_str().ends_with(ending)) && !value.has_secret() {
                return Err(format!(
                    "the header \"{name}\" must not be written inline: write \"${{secret:NAME}}\" or \"Bearer \
                     ${{secret:NAME}}\", and store the secret under that name"
                ));
            }
            HeaderValue::try_from(value.public_part()).map_err(|_| invalid(&name))?;
            Ok((name, value))
        };
        given.into_iter().map(check).collect::<Result<_, _>>().map(Self)
    }
}

impl Headers {
    /// Returns the headers with the current values of their secrets.
    pub async fn read(&self, secrets: &Secrets) -> Result<HeaderMap, ConnectorError> {
        let mut headers = HeaderMap::new();
        for (name, text) in &self.0 {
            headers.insert(name.clone(), confidential(name, &text.read(secrets).await?)?);
        }
        Ok(headers)
    }
}

/// Returns the value of a header that must not appear in logs.
pub fn confidential(name: &HeaderName, text: &str) -> Result<HeaderValue, ConnectorError> {
    let remedy = "store the secret as a single line";
    let value = HeaderValue::try_from(text.trim());
    let mut value = value.map_err(|_| ConnectorError::Service { message: invalid(name), remedy })?;
    value.set_sensitive(true);
    Ok(value)
}

fn invalid(name: &HeaderName) -> String {
    format!("the value of the header \"{name}\" has a line break or another control character")
}

millrace_connector_api::describe_option!(Headers, "table of strings, in which `${secret:NAME}` stands for a secret");
