//! The key that signs a job's requests to S3, and to the catalogs of AWS.
//!
//! Invariant: it comes from the secrets that the options name, or from the role of the machine or pod if that is granted.
//! No job gets a key from the environment or from the cluster's options.

use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use http::Request;
use millrace_connector_api::{AccessPolicy, ConnectorError, Origin, SecretName, Secrets};
use millrace_types::ROLE_SCHEME;
use object_store::RetryConfig;
use object_store::aws::{AmazonS3Builder, AwsAuthorizer, AwsCredential, AwsCredentialProvider};
use tokio::sync::Mutex;
use tokio::time::Instant;

use super::s3_options::S3Options;

/// How long a key is used before its secrets are read again.
const CACHED_FOR: Duration = Duration::from_secs(5);

/// How long the service that has the role's keys may be unavailable.
const ROLE_TIMEOUT: Duration = Duration::from_secs(10);

/// Say where a pod or a machine gets the keys of its role. Each is a variable, and the library's name for it.
const ROLE_VARIABLES: [(&str, &str); 9] = [
    ("AWS_REGION", "region"),
    ("AWS_WEB_IDENTITY_TOKEN_FILE", "web_identity_token_file"),
    ("AWS_ROLE_ARN", "role_arn"),
    ("AWS_ROLE_SESSION_NAME", "role_session_name"),
    ("AWS_ENDPOINT_URL_STS", "endpoint_url_sts"),
    ("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "aws_container_credentials_relative_uri"),
    ("AWS_CONTAINER_CREDENTIALS_FULL_URI", "aws_container_credentials_full_uri"),
    ("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", "aws_container_authorization_token_file"),
    ("AWS_EC2_METADATA_SERVICE_ENDPOINT", "metadata_endpoint"),
];

pub struct Key {
    options: S3Options,
    secrets: Secrets,
    cached: Mutex<Option<(Instant, Arc<AwsCredential>)>>,
}

/// All jobs of the process share it, and with it the temporary keys until they expire.
fn role() -> Result<&'static AwsCredentialProvider, String> {
    static ROLE: OnceLock<Result<AwsCredentialProvider, String>> = OnceLock::new();
    let provider = ROLE.get_or_init(|| {
        millrace_http::install_crypto();
        let retry = RetryConfig { retry_timeout: ROLE_TIMEOUT, ..RetryConfig::default() };
        let mut builder = AmazonS3Builder::new().with_bucket_name("unused").with_retry(retry);
        for (variable, name) in ROLE_VARIABLES {
            if let (Ok(value), Ok(key)) = (std::env::var(variable), name.parse()) {
                builder = builder.with_config(key, value.trim_end_matches('/'));
            }
        }
        builder.build().map(|client| Arc::clone(client.credentials())).map_err(|error| error.to_string())
    });
    provider.as_ref().map_err(String::clone)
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

    /// Signs a request to a service of AWS with SigV4, unless requests are anonymous.
    pub async fn sign(&self, service: &str, request: Request<Bytes>) -> Result<Request<Bytes>, ConnectorError> {
        let Some(key) = self.get().await? else { return Ok(request) };
        let body = request.body().clone();
        let mut signed = request.map(Into::into);
        let signature = AwsAuthorizer::new(&key, service, self.options.region()).try_authorize(&mut signed, None);
        signature.map_err(|error| ConnectorError::Service {
            message: format!("a request cannot be signed: {error}"),
            remedy: "check the s3.* options",
        })?;
        Ok(signed.map(|_| body))
    }

    /// Returns `None` if requests are anonymous.
    async fn get(&self) -> Result<Option<Arc<AwsCredential>>, ConnectorError> {
        if self.options.role {
            let key = async { role()?.get_credential().await.map_err(|error| error.to_string()) };
            return key.await.map(Some).map_err(|reason| ConnectorError::Service {
                message: format!("cannot obtain credentials for an IAM role: {reason}"),
                remedy: "assign an IAM role to the machines or pods of the JobManagers and TaskManagers, or set \
                         s3.access-key and s3.secret-key",
            });
        }
        let mut cached = self.cached.lock().await;
        if let Some((_, key)) = cached.as_ref().filter(|(read_at, _)| read_at.elapsed() < CACHED_FOR) {
            return Ok(Some(Arc::clone(key)));
        }
        let Some(key_id) = self.secret(self.options.access_key.as_ref()).await? else { return Ok(None) };
        let secret_key = self.secret(self.options.secret_key.as_ref()).await?.unwrap_or_default();
        let key = Arc::new(AwsCredential {
            key_id,
            secret_key,
            token: self.secret(self.options.session_token.as_ref()).await?,
        });
        *cached = Some((Instant::now(), Arc::clone(&key)));
        Ok(Some(key))
    }
}
