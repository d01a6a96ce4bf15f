//! Secrets. Graphs contain only their names, since graphs are stored, shown and logged.

use std::path::PathBuf;

use millrace_types::TenantId;
use schemars::{JsonSchema, Schema, SchemaGenerator, json_schema};
use serde::de::{self, Deserialize, Deserializer, MapAccess, Visitor};

use crate::ConnectorError;
use crate::blocking::blocking;

/// Maximum length of a secret's name, in bytes.
const NAME_BYTES_MAX: usize = 100;

/// Prefix of the environment variables that hold secrets of the default tenant.
const VARIABLE: &str = "MILLRACE_SECRET_";

/// The value of a secret option: `{ secret = "NAME" }`.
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

impl<'de> Deserialize<'de> for SecretName {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        struct NameVisitor;

        impl<'de> Visitor<'de> for NameVisitor {
            type Value = SecretName;

            fn expecting(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.write_str("the name of a secret, as { secret = \"NAME\" }")
            }

            // The error omits the value, since it may be the password.
            fn visit_str<E: de::Error>(self, _: &str) -> Result<SecretName, E> {
                Err(E::custom(
                    "a secret must not be written inline: write { secret = \"NAME\" } and store it under that name",
                ))
            }

            fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<SecretName, A::Error> {
                match map.next_entry::<String, String>()? {
                    Some((key, name)) if key == "secret" && map.next_key::<String>()?.is_none() => {
                        let is_plain = name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte));
                        if !is_plain || name.is_empty() || name.len() > NAME_BYTES_MAX || name.starts_with('.') {
                            return Err(de::Error::custom(
                                "a secret name must have 1 to 100 letters, digits, '-', '_' and '.', and must not \
                                 start with '.'",
                            ));
                        }
                        Ok(SecretName(name))
                    }
                    _ => Err(de::Error::custom("write { secret = \"NAME\" }")),
                }
            }
        }

        deserializer.deserialize_any(NameVisitor)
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
    /// If there is no such secret.
    pub async fn get(&self, SecretName(name): &SecretName) -> Result<String, ConnectorError> {
        let variable = format!("{VARIABLE}{}", name.to_ascii_uppercase().replace(['-', '.'], "_"));
        if self.tenant.is_none()
            && let Ok(secret) = std::env::var(&variable)
        {
            return Ok(secret);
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
        let read = blocking(move || Ok(std::fs::read_to_string(path))).await?;
        let text = read.map_err(|error| missing(error.to_string()))?;
        // Editors end files with a line break.
        Ok(text.strip_suffix('\n').map(|text| text.strip_suffix('\r').unwrap_or(text)).unwrap_or(&text).to_owned())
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
        let error = name(r#""hunter2""#).unwrap_err();
        assert!(error.contains("must not be written inline") && !error.contains("hunter2"), "{error}");
        for wrong in [r#"{"secret": "../x"}"#, r#"{"secret": ""}"#, r#"{"name": "x"}"#, r#"{"secret": "a", "b": "c"}"#]
        {
            assert!(name(wrong).is_err(), "{wrong}");
        }
    }
}
