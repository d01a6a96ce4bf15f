//! Fetches schemas by id from a Confluent-compatible schema registry.

use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use hyper::StatusCode;
use schemars::JsonSchema;
use serde::Deserialize;

use super::schema::{Language, Schema};
use crate::http_get::HttpGet;
use crate::secrets::SecretName;
use crate::{ConnectorError, Reach};

/// Maximum length of a response, in bytes.
const ANSWER_BYTES_MAX: usize = 16 * 1024 * 1024;

/// Maximum number of schemas that a schema may refer to.
const REFERENCES_MAX: usize = 100;

/// Time limit of a request to the registry, and the number of attempts.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(5);
const ATTEMPTS: u32 = 3;

/// The schema registry.
#[derive(Debug, Clone, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields)]
pub struct RegistryOptions {
    /// Address of the registry, `http://HOST:PORT`. The cluster has to allow it, as for `http-lookup`.
    pub url: String,
    /// User name, if the registry requires one.
    pub username: Option<String>,
    /// Password of the user.
    pub password: Option<SecretName>,
}

/// A schema as returned by the registry.
#[derive(Deserialize)]
struct Registered {
    /// Only set in responses about a subject.
    #[serde(default)]
    id: u32,
    schema: String,
    #[serde(rename = "schemaType", default)]
    language: Language,
    #[serde(default)]
    references: Vec<Reference>,
}

#[derive(Deserialize)]
struct Reference {
    /// The file name that a Protobuf schema imports.
    #[serde(default)]
    name: String,
    subject: String,
    version: u32,
}

/// A client of a schema registry.
pub struct Registry {
    language: Language,
    url: String,
    requests: HttpGet,
}

impl Registry {
    pub async fn open(options: &RegistryOptions, language: Language, reach: &Reach) -> Result<Self, ConnectorError> {
        reach.http.check_url(&options.url)?;
        let authorization = match (&options.username, &options.password) {
            (Some(username), Some(password)) => {
                let password = reach.secrets.get(password).await?;
                Some(format!("Basic {}", STANDARD.encode(format!("{username}:{password}"))))
            }
            _ => None,
        };
        let requests = HttpGet::new(authorization, ANSWER_BYTES_MAX, REQUEST_TIMEOUT);
        Ok(Self { language, url: options.url.trim_end_matches('/').to_owned(), requests })
    }

    /// Returns the schema with this id. The inner error says why the schema is unusable.
    pub async fn schema(&self, id: u32) -> Result<Result<Schema, String>, ConnectorError> {
        match self.get(&format!("/schemas/ids/{id}")).await? {
            Some(found) => self.complete(id, found).await,
            None => Ok(Err(format!("the schema registry has no schema {id}"))),
        }
    }

    /// Returns the newest schema of a subject, with its id. The inner error says why the schema is unusable.
    pub async fn newest(&self, subject: &str) -> Result<(u32, Result<Schema, String>), ConnectorError> {
        match self.get(&format!("/subjects/{}/versions/latest", encoded(subject))).await? {
            Some(found) => Ok((found.id, self.complete(found.id, found).await?)),
            None => Ok((0, Err("the schema registry has none".to_owned()))),
        }
    }

    /// Parses a schema together with those that it refers to.
    async fn complete(&self, id: u32, root: Registered) -> Result<Result<Schema, String>, ConnectorError> {
        if root.language != self.language {
            return Ok(Err(format!(
                "schema {id} has the type {}, but \"format\" says {}",
                root.language, self.language
            )));
        }
        // Each schema comes before those that it refers to. The order is reversed for parsing.
        let mut schemas = vec![(format!("schema-{id}"), root.schema)];
        let mut open = root.references;
        // Counts every reference followed, so that a cycle cannot loop forever.
        let mut followed = 0;
        while let Some(Reference { name, subject, version }) = open.pop() {
            followed += 1;
            if followed > REFERENCES_MAX {
                return Ok(Err(format!("schema {id} refers to more than {REFERENCES_MAX} others")));
            }
            let Some(referred) = self.get(&format!("/subjects/{}/versions/{version}", encoded(&subject))).await? else {
                return Ok(Err(format!("schema {id} refers to version {version} of \"{subject}\", which is gone")));
            };
            // A schema that several others refer to moves to the end, so that it is parsed before all of them.
            let found = (name, referred.schema);
            schemas.retain(|schema| *schema != found);
            schemas.push(found);
            open.extend(referred.references);
        }
        let schemas = schemas.iter().rev().map(|(name, schema)| (name.as_str(), schema.as_str()));
        let parsed = Schema::parse(&self.language, schemas);
        Ok(parsed.map_err(|reason| format!("schema {id} cannot be read: {reason}")))
    }

    /// Requests a schema. Returns `None` if it does not exist.
    async fn get(&self, path: &str) -> Result<Option<Registered>, ConnectorError> {
        let failed = |reason: String| ConnectorError::Request { service: self.url.clone(), reason };
        let mut last = String::new();
        for attempt in 0..ATTEMPTS {
            if attempt > 0 {
                tokio::time::sleep(REQUEST_TIMEOUT / 10).await;
            }
            match self.requests.get(&format!("{}{path}", self.url)).await {
                Ok((StatusCode::OK, body)) => {
                    return serde_json::from_slice(&body).map(Some).map_err(|error| failed(error.to_string()));
                }
                Ok((StatusCode::NOT_FOUND, _)) => return Ok(None),
                Ok((status, _)) if status.is_client_error() => {
                    return Err(failed(format!("it responded with {status}")));
                }
                Ok((status, _)) => last = format!("it responded with {status}"),
                Err(reason) => last = reason,
            }
        }
        Err(failed(last))
    }
}

/// Escapes a text for use in a path.
fn encoded(text: &str) -> String {
    let letter = |byte: u8| match byte {
        b'-' | b'_' | b'.' | b'~' => char::from(byte).to_string(),
        byte if byte.is_ascii_alphanumeric() => char::from(byte).to_string(),
        byte => format!("%{byte:02X}"),
    };
    text.bytes().map(letter).collect()
}

#[cfg(test)]
#[path = "registry_tests.rs"]
mod tests;
