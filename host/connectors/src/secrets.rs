//! Secrets. Graphs contain only their names, since graphs are stored, shown and logged.

use std::path::PathBuf;

use millrace_types::TenantId;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::de::{self, Deserialize, Deserializer};
use serde_json::Value;

use crate::ConnectorError;
use crate::blocking::blocking;

/// Maximum length of a secret's name, in bytes.
const NAME_BYTES_MAX: usize = 100;

/// Prefix of the environment variables that hold secrets of the default tenant.
const VARIABLE: &str = "MILLRACE_SECRET_";

/// The beginning of `${secret:NAME}`, which stands for a secret in a text.
pub const PLACEHOLDER: &str = "${secret:";

/// The value of a secret option: `{ secret = "NAME" }`, or `"${secret:NAME}"` where only texts can be written.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SecretName(String);

impl JsonSchema for SecretName {
    fn schema_name() -> std::borrow::Cow<'static, str> {
        "secret".into()
    }

    fn json_schema(_: &mut SchemaGenerator) -> Schema {
        json_schema!({ "title": "`{ secret = \"NAME\" }`" })
    }
}

impl SecretName {
    pub fn new(name: &str) -> Result<Self, String> {
        let is_plain = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte));
        if !is_plain || name.is_empty() || name.len() > NAME_BYTES_MAX || name.starts_with('.') {
            return Err(
                "a secret name must have 1 to 100 letters, digits, '-', '_' and '.', and must not start with '.'"
                    .to_owned(),
            );
        }
        Ok(Self(name.to_owned()))
    }

    /// Reads the value of an option. The error omits the value, since it may be the password.
    pub fn of_option(value: &Value) -> Result<Self, String> {
        let name = match value {
            Value::Object(table) => table.get("secret").and_then(Value::as_str).filter(|_| table.len() == 1),
            other => other.as_str().and_then(|text| text.strip_prefix(PLACEHOLDER)?.strip_suffix('}')),
        };
        Self::new(name.ok_or(
            "a secret must not be written inline: write { secret = \"NAME\" } or \"${secret:NAME}\", and store it as \
             the file NAME in the folder secrets.dir",
        )?)
    }
}

impl<'de> Deserialize<'de> for SecretName {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Self::of_option(&Value::deserialize(deserializer)?).map_err(de::Error::custom)
    }
}

/// Looks up secrets. Cheap to clone.
#[derive(Debug, Clone, Default)]
pub struct Secrets {
    /// A folder with a file for each secret, as Kubernetes mounts them. Other tenants have subfolders with their names.
    folder: Option<PathBuf>,
    /// `None` for the default tenant, which alone may use the environment.
    tenant: Option<TenantId>,
}

impl Secrets {
    /// Looks up secrets in the environment, and in a folder if there is one.
    pub fn new(folder: Option<PathBuf>) -> Self {
        Self { folder, tenant: None }
    }

    pub(crate) fn of_tenant(&self, tenant: &TenantId) -> Self {
        if *tenant == TenantId::default_tenant() {
            return self.clone();
        }
        let folder = self.folder.as_ref().map(|folder| folder.join(tenant.as_str()));
        Self { folder, tenant: Some(tenant.clone()) }
    }

    /// Returns the current value of a secret.
    ///
    /// # Errors
    /// If there is no such secret, or it is not a text.
    pub async fn get(&self, name: &SecretName) -> Result<String, ConnectorError> {
        String::from_utf8(self.read(name, true).await?).map_err(|_| ConnectorError::Service {
            message: format!("the secret \"{}\" is not a text", name.0),
            remedy: "store it in UTF-8",
        })
    }

    pub(crate) async fn get_optional(&self, name: Option<&SecretName>) -> Result<Option<String>, ConnectorError> {
        match name {
            Some(name) => self.get(name).await.map(Some),
            None => Ok(None),
        }
    }

    /// Returns the current value of a secret that may be binary, such as a keystore.
    pub(crate) async fn get_bytes(&self, name: &SecretName) -> Result<Vec<u8>, ConnectorError> {
        self.read(name, false).await
    }

    async fn read(&self, SecretName(name): &SecretName, is_text: bool) -> Result<Vec<u8>, ConnectorError> {
        let variable = format!("{VARIABLE}{}", name.to_ascii_uppercase().replace(['-', '.'], "_"));
        if self.tenant.is_none()
            && let Ok(secret) = std::env::var(&variable)
        {
            return Ok(secret.into_bytes());
        }
        let missing = |reason: String| ConnectorError::Service {
            message: format!("there is no secret \"{name}\" here: {reason}"),
            remedy: "store it on all machines of the cluster: as a file of that name in the folder secrets.dir, or for the \
                     default tenant as MILLRACE_SECRET_NAME in the environment",
        };
        let Some(folder) = &self.folder else {
            return Err(missing(format!("{variable} is not set, and neither is secrets.dir")));
        };
        let path = folder.join(name);
        let read = blocking(move || Ok(std::fs::read(path))).await?;
        let mut bytes = read.map_err(|error| missing(error.to_string()))?;
        // Editors end files with a line break.
        if is_text && bytes.pop_if(|last| *last == b'\n').is_some() {
            bytes.pop_if(|last| *last == b'\r');
        }
        Ok(bytes)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    fn name(text: &str) -> Result<SecretName, String> {
        serde_json::from_str(text).map_err(|error: serde_json::Error| error.to_string())
    }

    #[tokio::test]
    async fn tenants_have_their_own_secrets() {
        let folder = tempfile::tempdir().unwrap();
        std::fs::create_dir(folder.path().join("acme")).unwrap();
        std::fs::write(folder.path().join("password"), "ours\n").unwrap();
        std::fs::write(folder.path().join("acme/password"), "theirs").unwrap();
        let secrets = Secrets::new(Some(folder.path().to_owned()));
        let password = name(r#"{"secret": "password"}"#).unwrap();
        assert_eq!(secrets.get(&password).await.unwrap(), "ours");
        assert_eq!(secrets.of_tenant(&TenantId::new("acme").unwrap()).get(&password).await.unwrap(), "theirs");
        let error = secrets.of_tenant(&TenantId::new("other").unwrap()).get(&password).await.unwrap_err().to_string();
        assert!(error.contains("\"password\"") && !error.contains("ours"), "{error}");
    }

    #[test]
    fn a_secret_in_the_graph_is_refused_and_not_repeated() {
        for inline in [r#""hunter2""#, "4711", r#""hunter2${secret:a}""#] {
            let error = name(inline).unwrap_err();
            assert!(error.contains("must not be written inline"), "{error}");
            assert!(!error.contains("hunter2") && !error.contains("4711"), "{error}");
        }
        assert_eq!(name(r#""${secret:a}""#), name(r#"{"secret": "a"}"#));
        for wrong in [r#"{"secret": "../x"}"#, r#"{"secret": ""}"#, r#"{"name": "x"}"#, r#"{"secret": "a", "b": "c"}"#]
        {
            assert!(name(wrong).is_err(), "{wrong}");
        }
    }
}
