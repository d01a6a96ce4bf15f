//! Secrets. Graphs contain only their names, since graphs are stored, shown and logged.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use bytes::Bytes;
use millrace_protocol::{LeaderAnswer, LeaderCall};
use millrace_types::TenantId;
use serde::de::{self, Deserialize, Deserializer};
use serde_json::Value;

use crate::ConnectorError;
use crate::blocking::blocking;
use crate::leader::{LeaderLink, unexpected_answer};
use crate::used_secrets::UsedSecrets;

/// Maximum length of a secret's name, in bytes.
const NAME_BYTES_MAX: usize = 100;

/// How long a task waits for the current value of a secret that it has fetched before.
const REFRESH_TIMEOUT: Duration = Duration::from_secs(1);

/// Prefix of the environment variables that hold secrets of the default tenant.
const VARIABLE: &str = "MILLRACE_SECRET_";

/// The beginning of `${secret:NAME}`, which stands for a secret in a text.
pub const PLACEHOLDER: &str = "${secret:";

/// The value of a secret option: `{ secret = "NAME" }`, or `"${secret:NAME}"` where only texts can be written.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct SecretName(String);

crate::describe_option!(SecretName, "`{ secret = \"NAME\" }`");

impl SecretName {
    /// Returns whether the options of a connector may name this secret.
    pub fn is_named_in(&self, options: &str) -> bool {
        options.contains(&format!("\"{}\"", self.0)) || options.contains(&format!("{PLACEHOLDER}{}}}", self.0))
    }

    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Checks a name.
    ///
    /// # Errors
    /// What a name may consist of.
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
            "a secret must not be written inline: write { secret = \"NAME\" } or \"${secret:NAME}\", and store it with \
             `millrace secret set NAME`",
        )?)
    }
}

impl<'de> Deserialize<'de> for SecretName {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Self::of_option(&Value::deserialize(deserializer)?).map_err(de::Error::custom)
    }
}

/// Looks up secrets. Cheap to clone.
#[derive(Clone, Default)]
pub struct Secrets {
    /// A folder with a file for each secret, as Kubernetes mounts them. Other tenants have subfolders with their names.
    folder: Option<PathBuf>,
    /// `None` for the default tenant, which alone may use the environment.
    tenant: Option<TenantId>,
    /// Has the secrets that the tenant has stored itself.
    leader: LeaderLink,
    /// The leader's last answers, for the time in which there is none.
    fetched: Arc<Mutex<BTreeMap<String, Bytes>>>,
    /// Every value that was handed out. All text about the connectors that use these secrets has to pass through it.
    pub used: UsedSecrets,
}

impl std::fmt::Debug for Secrets {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Secrets").field("folder", &self.folder).finish_non_exhaustive()
    }
}

impl Secrets {
    /// Looks up secrets in the environment, and in a folder if there is one.
    pub fn new(folder: Option<PathBuf>) -> Self {
        Self { folder, ..Self::default() }
    }

    pub(crate) fn of_tenant(&self, tenant: &TenantId, leader: LeaderLink) -> Self {
        let other = Some(tenant.clone()).filter(|tenant| *tenant != TenantId::default_tenant());
        let folder = if other.is_some() { self.folder_of(tenant) } else { self.folder.clone() };
        Self { folder, tenant: other, leader, ..Self::default() }
    }

    /// Returns the folder in which the operator keeps the secrets of a tenant other than the default one.
    pub fn folder_of(&self, tenant: &TenantId) -> Option<PathBuf> {
        self.folder.as_ref().map(|folder| folder.join(tenant.as_str()))
    }

    /// Returns the current value of a secret.
    ///
    /// # Errors
    /// If there is no such secret, or it is not a text.
    pub async fn get(&self, name: &SecretName) -> Result<String, ConnectorError> {
        text_of(name, self.read(name, true).await?)
    }

    /// Returns a secret for a job's environment. Only those that the tenant has stored itself are found.
    pub async fn get_for_environment(&self, name: &SecretName) -> Result<String, ConnectorError> {
        let stored = self.fetch(&name.0).await?.ok_or_else(|| ConnectorError::Service {
            message: format!("the job refers to the secret \"{}\", which has been removed", name.0),
            remedy: "store it again with `millrace secret set NAME`",
        })?;

        let mut bytes = Vec::from(stored);
        remove_line_break(&mut bytes);
        let text = text_of(name, bytes)?;
        if text.contains('\0') {
            return Err(ConnectorError::Service {
                message: format!(
                    "the secret \"{}\" contains a NUL byte, which no variable or argument can hold",
                    name.0
                ),
                remedy: "store it in an encoding such as Base64",
            });
        }

        self.used.note_environment(&text);
        Ok(text)
    }

    pub async fn get_optional(&self, name: Option<&SecretName>) -> Result<Option<String>, ConnectorError> {
        match name {
            Some(name) => self.get(name).await.map(Some),
            None => Ok(None),
        }
    }

    /// Returns the current value of a secret that may be binary, such as a keystore.
    pub async fn get_bytes(&self, name: &SecretName) -> Result<Vec<u8>, ConnectorError> {
        self.read(name, false).await
    }

    /// Returns whether the operator has provided a secret. It takes precedence over one that the tenant stores.
    pub async fn is_provided(&self, SecretName(name): &SecretName) -> bool {
        self.in_environment(name).is_some() || matches!(self.in_folder(name).await, Ok(Some(_)))
    }

    /// Returns a secret for an application's own code, which can show it to anybody. What the operator has provided for
    /// another tenant than the default one is only for connectors that send it nowhere but to granted endpoints.
    pub async fn reveal(&self, name: &SecretName) -> Result<String, ConnectorError> {
        if self.tenant.is_some() && self.is_provided(name).await {
            return Err(ConnectorError::Service {
                message: format!(
                    "the secret \"{}\" is provided by the cluster's operator, so it cannot be used where the job \
                     could reveal its value",
                    name.0
                ),
                remedy: "store your own secret under another name with `millrace secret set NAME`",
            });
        }
        self.get(name).await
    }

    async fn read(&self, SecretName(name): &SecretName, is_text: bool) -> Result<Vec<u8>, ConnectorError> {
        if let Some(secret) = self.in_environment(name) {
            self.used.note(secret.as_bytes());
            return Ok(secret.into_bytes());
        }
        let found = match self.in_folder(name).await? {
            None if self.leader.is_connected() => self.fetch(name).await?.map(Vec::from),
            found => found,
        };
        let mut bytes = found
            .ok_or_else(|| missing(name, "it has not been stored, and the cluster's operator has not provided it"))?;
        if is_text {
            remove_line_break(&mut bytes);
        }
        self.used.note(&bytes);
        Ok(bytes)
    }

    fn in_environment(&self, name: &str) -> Option<String> {
        let variable = format!("{VARIABLE}{}", name.to_ascii_uppercase().replace(['-', '.'], "_"));
        std::env::var(variable).ok().filter(|_| self.tenant.is_none())
    }

    async fn in_folder(&self, name: &str) -> Result<Option<Vec<u8>>, ConnectorError> {
        let Some(path) = self.folder.as_ref().map(|folder| folder.join(name)) else { return Ok(None) };
        match blocking(move || Ok(std::fs::read(path))).await? {
            Ok(bytes) => Ok(Some(bytes)),
            // A tenant may have the name of the default tenant's secret.
            Err(error)
                if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::IsADirectory | ErrorKind::NotADirectory) =>
            {
                Ok(None)
            }
            Err(error) => Err(missing(name, &error.to_string())),
        }
    }

    async fn fetch(&self, name: &str) -> Result<Option<Bytes>, ConnectorError> {
        let fetched = || self.fetched.lock().unwrap_or_else(PoisonError::into_inner);
        let call = LeaderCall::Secret { name: name.to_owned() };
        let known = fetched().get(name).cloned();
        let answer = match known {
            None => self.leader.call(call).await?,
            Some(known) => match tokio::time::timeout(REFRESH_TIMEOUT, self.leader.call(call)).await {
                Ok(answer) => answer?,
                Err(_) => return Ok(Some(known)),
            },
        };
        let LeaderAnswer::Secret(value) = answer else { return Err(unexpected_answer()) };
        match &value {
            Some(value) => fetched().insert(name.to_owned(), value.clone()),
            None => fetched().remove(name),
        };
        Ok(value)
    }
}

/// Editors end files with a line break.
fn remove_line_break(bytes: &mut Vec<u8>) {
    if bytes.pop_if(|last| *last == b'\n').is_some() {
        bytes.pop_if(|last| *last == b'\r');
    }
}

fn text_of(name: &SecretName, bytes: Vec<u8>) -> Result<String, ConnectorError> {
    String::from_utf8(bytes).map_err(|_| ConnectorError::Service {
        message: format!("the secret \"{}\" is not valid UTF-8", name.0),
        remedy: "store the secret as UTF-8 text",
    })
}

fn missing(name: &str, reason: &str) -> ConnectorError {
    ConnectorError::Service {
        message: format!("there is no secret \"{name}\" here: {reason}"),
        remedy: "store it with `millrace secret set NAME`. Alternatively, provide it on every machine of the cluster \
                 as a file of that name in secrets.dir or, for the default tenant, as the environment variable \
                 MILLRACE_SECRET_NAME",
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
        assert_eq!(
            secrets.of_tenant(&TenantId::new("acme").unwrap(), LeaderLink::default()).get(&password).await.unwrap(),
            "theirs"
        );
        let error = secrets
            .of_tenant(&TenantId::new("other").unwrap(), LeaderLink::default())
            .get(&password)
            .await
            .unwrap_err()
            .to_string();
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
