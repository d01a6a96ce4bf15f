//! The key that signs a job's requests to S3, and to the catalogs of AWS.
//!
//! Invariant: it comes from the secrets that the options name, or from the role of the machine or pod if that is granted.
//! No job gets a key from the environment or from the cluster's options.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use http::Request;
use millrace_connector_api::{AccessPolicy, ConnectorError, Origin, SecretName, Secrets};
use millrace_http::s3::{KeySource, Keys, Role};
use millrace_types::ROLE_SCHEME;
use object_store::aws::{AwsAuthorizer, AwsCredential};
use tokio::sync::Mutex;
use tokio::time::Instant;

use super::s3_options::S3Options;

/// How long a key is used before its secrets are read again.
const CACHED_FOR: Duration = Duration::from_secs(5);

/// How long the service that has the role's keys may be unavailable.
const ROLE_TIMEOUT: Duration = Duration::from_secs(10);

pub struct Key {
    options: S3Options,
    secrets: Secrets,
    cached: Mutex<Option<(Instant, Arc<Keys>)>>,
}

/// All jobs of the process share it, and with it the temporary keys until they expire.
fn role() -> Result<&'static Role, String> {
    static ROLE: OnceLock<Result<Role, String>> = OnceLock::new();
    let role = ROLE.get_or_init(|| {
        let source = KeySource::from_variables(|name| std::env::var(name).ok());
        Role::new(source, ROLE_TIMEOUT).map_err(|error| error.to_string())
    });
    role.as_ref().map_err(String::clone)
}

impl Key {
    /// Returns the key for requests to a URL, if the job may use it there.
    pub fn new(options: &S3Options, url: &str, policy: &AccessPolicy) -> Result<Self, ConnectorError> {
        policy.endpoints.check_url(url)?;
        if let (true, Ok((origin, _))) = (options.role, Origin::split(url)) {
            policy.endpoints.check(ROLE_SCHEME, &origin.host, origin.port)?;
        }
        Ok(Self { options: options.clone(), secrets: policy.secrets.clone(), cached: Mutex::default() })
    }

    async fn secret(&self, name: Option<&SecretName>) -> Result<Option<String>, ConnectorError> {
        let Some(name) = name else { return Ok(None) };
        let value = self.secrets.get(name).await?;
        if !value.bytes().all(|byte| byte.is_ascii_graphic()) {
            let message = "a secret in the s3.* options contains whitespace or non-ASCII characters".to_owned();
            return Err(ConnectorError::Service {
                message,
                remedy: "store the correct value with `millrace secret set NAME`",
            });
        }
        Ok(Some(value))
    }

    /// Signs a request to a catalog of AWS with SigV4, unless requests are anonymous.
    pub async fn sign(&self, service: &str, request: Request<Bytes>) -> Result<Request<Bytes>, ConnectorError> {
        let Some(keys) = self.get().await? else { return Ok(request) };
        let Keys { id, secret, token } = Keys::clone(&keys);
        let key = AwsCredential { key_id: id, secret_key: secret, token };

        let body = request.body().clone();
        let mut signed = request.map(Into::into);
        let signature = AwsAuthorizer::new(&key, service, self.options.region()).try_authorize(&mut signed, None);
        signature.map_err(|error| ConnectorError::Service {
            message: format!("a request cannot be signed: {error}"),
            remedy: "check the s3.* options",
        })?;
        Ok(signed.map(|_| body))
    }

    /// Looks for newer keys at their next use, because a server has called them expired.
    pub(super) async fn renew_soon(&self) {
        if !self.options.role {
            *self.cached.lock().await = None;
        } else if let Ok(role) = role() {
            role.renew_soon();
        }
    }

    /// Returns `None` if requests are anonymous.
    pub(super) async fn get(&self) -> Result<Option<Arc<Keys>>, ConnectorError> {
        if self.options.role {
            let key = async { role()?.keys().await };
            return key.await.map(Some).map_err(|message| ConnectorError::Service {
                message,
                remedy: "assign an IAM role to the machines or pods of the JobManagers and TaskManagers, or set \
                         s3.access-key and s3.secret-key",
            });
        }
        let mut cached = self.cached.lock().await;
        if let Some((_, key)) = cached.as_ref().filter(|(read_at, _)| read_at.elapsed() < CACHED_FOR) {
            return Ok(Some(Arc::clone(key)));
        }
        let Some(id) = self.secret(self.options.access_key.as_ref()).await? else { return Ok(None) };
        let secret = self.secret(self.options.secret_key.as_ref()).await?.unwrap_or_default();
        let token = self.secret(self.options.session_token.as_ref()).await?;
        let key = Arc::new(Keys { id, secret, token });
        *cached = Some((Instant::now(), Arc::clone(&key)));
        Ok(Some(key))
    }
}
