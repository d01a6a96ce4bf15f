//! The options that say whom a connector trusts and which certificate it presents.

use std::io::Read;
use std::path::Path;

use millrace_connector_api::{AccessPolicy, ConnectorError, PLACEHOLDER, SecretName, blocking};
use millrace_http::{Identity, Tls};
use schemars::JsonSchema;
use serde::{Deserialize, Deserializer, de};
use serde_json::Value;

use crate::keystore::{self, Passwords};

/// Maximum size of a file of certificates, in bytes. All authorities of a machine take about 200 KiB.
const FILE_BYTES_MAX: u64 = 2 * 1024 * 1024;

/// Maximum length of a path, in bytes. A longer text is rather a key without its first line.
const PATH_BYTES_MAX: usize = 500;

/// Where certificates or a key are.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Location {
    /// Certificates in PEM.
    Inline(String),
    /// A file below a file root.
    File(String),
    Secret(SecretName),
}

/// TLS settings for `https://` URLs.
#[derive(Debug, Clone, Default, Deserialize, JsonSchema)]
#[serde(deny_unknown_fields, rename_all = "kebab-case")]
pub struct TlsOptions {
    /// Trusted CA certificates, in PEM, PKCS #12 or JKS. Defaults to the system trust store.
    pub authorities: Option<Location>,
    /// Password of the truststore that holds the CA certificates.
    pub authorities_password: Option<SecretName>,
    /// Whether to skip host name verification for certificates signed by a CA in `authorities`.
    #[serde(default)]
    pub accept_any_name: bool,
    /// Client certificate with its chain, in PEM, PKCS #12 or JKS.
    pub certificate: Option<Location>,
    /// Password of the keystore that holds the client certificate.
    pub password: Option<SecretName>,
    /// Private key of the client certificate, in PEM. Not needed if the certificate file includes the key.
    pub key: Option<Location>,
    /// Password of the key, if it differs from `password`.
    pub key_password: Option<SecretName>,
}

/// The files and passwords as they were at one time. Has no `Debug`, since it holds secrets.
#[derive(Clone, PartialEq, Eq)]
pub struct TlsFiles {
    authorities: Option<Vec<u8>>,
    authorities_password: String,
    accepts_any_name: bool,
    certificate: Option<Vec<u8>>,
    password: String,
    key: Option<Vec<u8>>,
    key_password: Option<String>,
}

impl TlsOptions {
    /// Returns the secrets that the options name.
    pub fn secrets(&self) -> impl Iterator<Item = &SecretName> {
        let files = [&self.authorities, &self.certificate, &self.key].into_iter().flatten();
        let files = files.filter_map(|file| if let Location::Secret(name) = file { Some(name) } else { None });
        files.chain([&self.authorities_password, &self.password, &self.key_password].into_iter().flatten())
    }

    /// Reads the files and secrets.
    pub async fn read(&self, policy: &AccessPolicy) -> Result<TlsFiles, ConnectorError> {
        let secrets = &policy.secrets;
        Ok(TlsFiles {
            authorities: read_location(self.authorities.as_ref(), policy).await?,
            authorities_password: secrets.get_optional(self.authorities_password.as_ref()).await?.unwrap_or_default(),
            accepts_any_name: self.accept_any_name,
            certificate: read_location(self.certificate.as_ref(), policy).await?,
            password: secrets.get_optional(self.password.as_ref()).await?.unwrap_or_default(),
            key: read_location(self.key.as_ref(), policy).await?,
            key_password: secrets.get_optional(self.key_password.as_ref()).await?,
        })
    }
}

impl TlsFiles {
    /// Decodes the files, in a blocking thread: checking a password takes processor time.
    pub async fn decode(self) -> Result<Tls, ConnectorError> {
        blocking(move || {
            let authorities = self.authorities.as_ref().map(|bytes| {
                let store = keystore::read(bytes, Passwords { store: &self.authorities_password, key: None });
                store.map_err(|reason| unusable(&format!("the CA certificate file cannot be used: {reason}")))
            });
            let authorities = authorities.transpose()?.map(|store| store.certificates);
            let identity = self.identity().map_err(|message| unusable(&message))?;
            Ok(Tls { authorities, accepts_any_name: self.accepts_any_name, identity })
        })
        .await
    }

    fn identity(&self) -> Result<Option<Identity>, String> {
        let passwords =
            Passwords { store: &self.password, key: Some(self.key_password.as_ref().unwrap_or(&self.password)) };
        let read = |what: &str, bytes: Option<&[u8]>| {
            let store = bytes.map(|bytes| keystore::read(bytes, passwords)).transpose();
            store.map_err(|reason| format!("the client's {what} file cannot be used: {reason}"))
        };
        let (chain, key) = match (read("certificate", self.certificate.as_deref())?, read("key", self.key.as_deref())?)
        {
            (None, None) => return Ok(None),
            (Some(store), None) | (None, Some(store)) => (store.certificates, store.key),
            (Some(certificate), Some(key)) => (certificate.certificates, key.key),
        };
        match key {
            None => Err("the client's certificate has no private key".to_owned()),
            Some(_) if chain.is_empty() => Err("the client's private key has no certificate".to_owned()),
            Some(key) => Ok(Some(Identity { chain, key })),
        }
    }
}

/// Returns the error for certificates or keys that cannot be used.
pub fn unusable(message: &impl ToString) -> ConnectorError {
    let remedy = "correct the TLS options, or the files and secrets that they refer to";
    ConnectorError::Service { message: message.to_string(), remedy }
}

async fn read_location(location: Option<&Location>, policy: &AccessPolicy) -> Result<Option<Vec<u8>>, ConnectorError> {
    let path = match location {
        None => return Ok(None),
        Some(Location::Inline(pem)) => return Ok(Some(pem.clone().into_bytes())),
        Some(Location::Secret(name)) => return policy.secrets.get_bytes(name).await.map(Some),
        Some(Location::File(path)) => path.clone(),
    };
    let roots = policy.files.clone();
    let read = blocking(move || {
        let path = Path::new(&path);
        let mut bytes = Vec::new();
        let mut file = roots.open_file(path)?.take(FILE_BYTES_MAX + 1);
        file.read_to_end(&mut bytes).map_err(ConnectorError::io("read", path))?;
        if bytes.len() as u64 > FILE_BYTES_MAX {
            let reason = format!("a certificate file must not exceed {FILE_BYTES_MAX} bytes");
            return Err(ConnectorError::Path { path: path.display().to_string(), reason });
        }
        Ok(Some(bytes))
    });
    read.await.map_err(|error| ConnectorError::Service {
        message: format!("a certificate or key cannot be read: {error}"),
        remedy: "put the file in the secrets.dir directory on every machine and replace the path with { secret = \
                 \"FILE\" } (SQL and mirror: '${secret:FILE}'), or put it under a --file-root",
    })
}

millrace_connector_api::describe_option!(Location, "`{ secret = \"NAME\" }`, a path, or certificates in PEM");

impl<'de> Deserialize<'de> for Location {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let value = Value::deserialize(deserializer)?;
        match value.as_str().filter(|text| !text.starts_with(PLACEHOLDER) && !text.contains("PRIVATE KEY-----")) {
            Some(pem) if pem.contains("-----BEGIN ") => Ok(Self::Inline(pem.to_owned())),
            Some(path) if path.len() <= PATH_BYTES_MAX && !path.contains('\n') => Ok(Self::File(path.to_owned())),
            _ => SecretName::of_option(&value).map(Self::Secret).map_err(de::Error::custom),
        }
    }
}
