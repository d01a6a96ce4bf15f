//! Checks and applies the settings of a stream.

use axum::http::{HeaderName, header};
use millrace_jobmanager::TenantStreams;
use millrace_rest_api::{StreamFormat, StreamSettings};
use millrace_types::StreamName;

use crate::error::RestError;

/// The shortest retention. Zero means "for ever" in other systems, and must not delete everything here.
const RETENTION_MS_MIN: u64 = 1_000;

const HEADERS_MAX: usize = 32;
const HEADER_NAME_BYTES_MAX: usize = 100;

/// Everyone who may read a stream would learn the sender's credentials from these.
const CREDENTIAL_HEADERS: [HeaderName; 3] = [header::AUTHORIZATION, header::COOKIE, header::PROXY_AUTHORIZATION];

/// A JobManager replaces or removes these when it forwards a request to the leader.
const TRANSPORT_HEADERS: [HeaderName; 6] = [
    header::HOST,
    header::ORIGIN,
    header::CONNECTION,
    header::CONTENT_ENCODING,
    header::TRANSFER_ENCODING,
    header::EXPECT,
];

/// Changes nothing unless all settings are valid.
pub(super) async fn apply(
    tenant: &TenantStreams,
    name: &StreamName,
    settings: StreamSettings,
) -> Result<(), RestError> {
    if settings.retention_ms.is_some_and(|retention_ms| retention_ms < RETENTION_MS_MIN) {
        return Err(RestError::bad_request(format!(
            "retention-ms must be at least {RETENTION_MS_MIN}. To keep records indefinitely, use a very large value"
        )));
    }

    let current = tenant.append_rules(name);
    let mut rules = current.clone();
    if let Some(format) = settings.format {
        rules.requires_json = format == StreamFormat::Json;
    }
    if let Some(headers) = settings.headers {
        rules.headers = headers.as_deref().map(header_names).transpose()?;
    }
    if let Some(key_header) = settings.key_header {
        rules.key_header = key_header.as_deref().map(header_name).transpose()?;
    }

    if rules != current {
        tenant.set_append_rules(name, rules).await?;
    }
    if let Some(retention_ms) = settings.retention_ms {
        tenant.set_retention(name, retention_ms).await?;
    }
    Ok(())
}

fn header_names(stated: &[String]) -> Result<Vec<String>, RestError> {
    if stated.len() > HEADERS_MAX {
        return Err(RestError::bad_request(format!("A stream can keep at most {HEADERS_MAX} headers")));
    }
    stated.iter().map(|name| header_name(name)).collect()
}

/// Returns the name in lower case.
fn header_name(stated: &str) -> Result<String, RestError> {
    let name = HeaderName::try_from(stated).ok().filter(|name| name.as_str().len() <= HEADER_NAME_BYTES_MAX);
    let Some(name) = name else {
        let shown: String = stated.chars().take(HEADER_NAME_BYTES_MAX).collect();
        return Err(RestError::bad_request(format!(
            "\"{shown}\" is not a header name of at most {HEADER_NAME_BYTES_MAX} characters, such as X-Signature"
        )));
    };

    if CREDENTIAL_HEADERS.contains(&name) {
        return Err(RestError::bad_request(format!(
            "A stream cannot use the header {name}, because it holds the sender's credentials: choose another header"
        )));
    }
    if TRANSPORT_HEADERS.contains(&name) {
        return Err(RestError::bad_request(format!(
            "A stream cannot use the header {name}, because it can change on the way to the leader: choose another header"
        )));
    }
    Ok(name.to_string())
}
