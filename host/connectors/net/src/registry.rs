//! Fetches schemas by id from a Confluent-compatible schema registry.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use millrace_connector_api::{AccessPolicy, ConnectorError};
use millrace_formats::schema::{Language, Schema};
use serde::Deserialize;
use serde::de::IgnoredAny;
use tokio::time::Instant;

use super::registry_client::RegistryClient;
use crate::http_client::escaped;

pub use super::registry_options::RegistryOptions;

/// Maximum number of schemas that a schema may refer to.
const REFERENCES_MAX: usize = 100;

/// Maximum number of references that are followed. Many may lead to the same schema, or run in a circle.
const STEPS_MAX: usize = 10_000;

/// The pauses before an unknown id is asked for again. A record can arrive before its schema has reached every node.
const LAG_PAUSES: [Duration; 3] =
    [Duration::from_millis(100), Duration::from_millis(400), Duration::from_millis(1_500)];

/// After pausing in vain, a client does not pause for this long: damaged records may each have another id.
const NO_PAUSES_FOR: Duration = Duration::from_secs(60);

/// A schema as returned by the registry.
#[derive(Clone, Deserialize)]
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

#[derive(Clone, Deserialize)]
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
    client: RegistryClient,
    paused_in_vain_at: Option<Instant>,
}

impl Registry {
    pub async fn open(
        options: &RegistryOptions,
        language: Language,
        policy: &AccessPolicy,
    ) -> Result<Self, ConnectorError> {
        Ok(Self { language, client: RegistryClient::open(options, policy).await?, paused_in_vain_at: None })
    }

    /// Returns the schema with this id, or `None` if there is none. The inner error says why the schema is unusable.
    pub async fn schema(&mut self, id: u32) -> Result<Option<Result<Schema, String>>, ConnectorError> {
        // Ids are signed. The registry answers others like a wrong path, which would count as an outage.
        if i32::try_from(id).is_err() {
            return Ok(None);
        }
        let may_pause = self.paused_in_vain_at.is_none_or(|at| at.elapsed() >= NO_PAUSES_FOR);
        let mut pauses = LAG_PAUSES.iter().filter(|_| may_pause);
        loop {
            if let Some(found) = self.client.get(&format!("/schemas/ids/{id}")).await? {
                return self.complete(id, found).await.map(Some);
            }
            let Some(pause) = pauses.next() else { break };
            tokio::time::sleep(*pause).await;
        }
        if may_pause {
            self.paused_in_vain_at = Some(Instant::now());
        }
        Ok(None)
    }

    /// Returns the newest schema of a subject, with its id if there is one. The inner error says why the schema is unusable.
    pub async fn newest(&self, subject: &str) -> Result<(Option<u32>, Result<Schema, String>), ConnectorError> {
        match self.client.get::<Registered>(&format!("/subjects/{}/versions/latest", escaped(subject))).await? {
            Some(found) => Ok((Some(found.id), self.complete(found.id, found).await?)),
            None => Ok((None, Err("the schema registry has no schema for this subject".to_owned()))),
        }
    }

    /// Registers a schema, and returns its id. All who register the same schema get the same id.
    pub async fn register(&self, subject: &str, schema: &str) -> Result<u32, ConnectorError> {
        #[derive(Deserialize)]
        struct Answer {
            id: u32,
        }
        let answer =
            self.client.post(&format!("/subjects/{}/versions", escaped(subject)), self.document(schema)).await?;
        answer.map(|Answer { id }| id).ok_or_else(|| ConnectorError::Service {
            message: format!("the schema registry did not accept a schema for \"{subject}\""),
            remedy: "register the schema manually",
        })
    }

    /// Returns whether the registry says that it would not register a schema. Not every registry or user can tell.
    pub async fn would_refuse(&self, subject: &str, schema: &str) -> bool {
        #[derive(Deserialize)]
        struct Answer {
            is_compatible: bool,
        }

        let subject = escaped(subject);
        let path = format!("/compatibility/subjects/{subject}/versions/latest");
        let answer = self.client.post(&path, self.document(schema)).await;
        if !matches!(answer, Ok(Some(Answer { is_compatible: false }))) {
            return false;
        }

        // An earlier version of the subject is accepted without a check.
        let version = self.client.post::<IgnoredAny>(&format!("/subjects/{subject}"), self.document(schema)).await;
        matches!(version, Ok(None))
    }

    fn document(&self, schema: &str) -> Bytes {
        let mut document = serde_json::json!({ "schema": schema });
        match self.language {
            Language::Protobuf => document["schemaType"] = "PROTOBUF".into(),
            Language::Json => document["schemaType"] = "JSON".into(),
            _ => {}
        }
        document.to_string().into()
    }

    /// Returns the newest schema of a subject if it is not schema `id`, and if it exists, may be read and is usable.
    pub async fn newest_other_than(&self, id: u32, subject: &str) -> Result<Option<Schema>, ConnectorError> {
        let path = format!("/subjects/{}/versions/latest", escaped(subject));
        match self.client.get_if_allowed::<Registered>(&path).await? {
            Some(found) if found.id != id => Ok(self.complete(found.id, found).await?.ok()),
            _ => Ok(None),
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
        let mut fetched = BTreeMap::new();
        let mut steps = 0;
        while let Some(Reference { name, subject, version }) = open.pop() {
            steps += 1;
            let reference = (subject, version);
            if !fetched.contains_key(&reference) {
                fetched.insert(reference.clone(), self.version(&reference.0, version).await?);
            }
            if steps > STEPS_MAX || fetched.len() > REFERENCES_MAX {
                return Ok(Err(format!(
                    "schema {id} has more than {REFERENCES_MAX} references, or a circular reference"
                )));
            }
            let Some(referred) = fetched.get(&reference).cloned().flatten() else {
                let subject = reference.0;
                return Ok(Err(format!(
                    "schema {id} refers to version {version} of \"{subject}\", which no longer exists"
                )));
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

    /// Requests a version of a subject. Old records may refer to one that has been deleted, but not permanently.
    async fn version(&self, subject: &str, version: u32) -> Result<Option<Registered>, ConnectorError> {
        let path = format!("/subjects/{}/versions/{version}", escaped(subject));
        match self.client.get(&path).await? {
            None => self.client.get(&format!("{path}?deleted=true")).await,
            found => Ok(found),
        }
    }
}

#[cfg(test)]
#[path = "registry_tests.rs"]
mod tests;
