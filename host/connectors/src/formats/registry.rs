//! Fetches schemas by id from a Confluent-compatible schema registry.

use serde::Deserialize;

use super::registry_client::RegistryClient;
pub use super::registry_options::RegistryOptions;
use super::schema::{Language, Schema};
use crate::http_client::escaped;
use crate::{ConnectorError, Reach};

/// Maximum number of schemas that a schema may refer to.
const REFERENCES_MAX: usize = 100;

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
    client: RegistryClient,
}

impl Registry {
    pub async fn open(options: &RegistryOptions, language: Language, reach: &Reach) -> Result<Self, ConnectorError> {
        Ok(Self { language, client: RegistryClient::open(options, reach).await? })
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
        match self.get(&format!("/subjects/{}/versions/latest", escaped(subject))).await? {
            Some(found) => Ok((found.id, self.complete(found.id, found).await?)),
            None => Ok((0, Err("the schema registry has none".to_owned()))),
        }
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
        // Counts every reference followed, so that a cycle cannot loop forever.
        let mut followed = 0;
        while let Some(Reference { name, subject, version }) = open.pop() {
            followed += 1;
            if followed > REFERENCES_MAX {
                return Ok(Err(format!("schema {id} refers to more than {REFERENCES_MAX} others")));
            }
            let Some(referred) = self.version(&subject, version).await? else {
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

    /// Requests a version of a subject. Old records may refer to one that has been deleted, but not permanently.
    async fn version(&self, subject: &str, version: u32) -> Result<Option<Registered>, ConnectorError> {
        let path = format!("/subjects/{}/versions/{version}", escaped(subject));
        match self.get(&path).await? {
            None => self.get(&format!("{path}?deleted=true")).await,
            found => Ok(found),
        }
    }

    /// Requests a schema. Returns `None` if the registry says that it does not exist.
    async fn get(&self, path: &str) -> Result<Option<Registered>, ConnectorError> {
        self.client.get(path).await
    }
}

#[cfg(test)]
#[path = "registry_tests.rs"]
mod tests;
