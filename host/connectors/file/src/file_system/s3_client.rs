//! Sets up the client of a bucket.
//!
//! Invariants:
//! - Credentials come only from the secrets that the options name: never from the environment, the cluster's options or
//!   the machine's role.
//! - Every request goes through the connectors' HTTP client, which checks its origin and follows no redirect.

use std::fmt;
use std::sync::Arc;
use std::time::Duration;

use async_trait::async_trait;
use http_body_util::BodyExt;
use millrace_connector_api::{ConnectorError, Reach, SecretName, Secrets};
use millrace_connector_net::http_client::{HttpClient, NoResponse};
use millrace_connector_net::http_headers::Headers;
use object_store::aws::{AmazonS3, AmazonS3Builder, AwsCredential};
use object_store::client::{self, HttpConnector, HttpError, HttpErrorKind, HttpRequest, HttpResponse, HttpService};
use object_store::{BackoffConfig, ClientOptions, CredentialProvider, RetryConfig};
use tokio::sync::Mutex;
use tokio::time::Instant;

use crate::local::S3Options;

/// Maximum length of a response, in bytes.
pub const RESPONSE_BYTES_MAX: usize = 16 * 1024 * 1024;

/// Time limit of one request, including its body.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(120);

/// Limits of the retries after a failed connection or a transient error. The task fails then.
const RETRIES_MAX: usize = 20;
const RETRY_TIMEOUT: Duration = Duration::from_secs(30);
const BACKOFF_MAX: Duration = Duration::from_secs(5);

/// How long a key is used before its secrets are read again.
const KEY_CACHED_FOR: Duration = Duration::from_secs(5);

/// Returns what is wrong with the option `s3`.
pub fn check_options(options: Option<&S3Options>) -> Result<(), String> {
    let Some(options) = options else { return Ok(()) };
    let region = options.region();
    if region.is_empty() || !region.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte)) {
        return Err("option \"s3.region\": write a name such as eu-west-1".to_owned());
    }
    // A path could name a bucket, and so hide it from the check for the cluster's own storage.
    let is_origin = |endpoint: &str| {
        let host = endpoint.strip_prefix("https://").or_else(|| endpoint.strip_prefix("http://"));
        let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-._:[]".contains(&byte);
        host.is_some_and(|host| !host.is_empty() && host.trim_end_matches('/').bytes().all(is_plain))
    };
    if !options.endpoint.as_deref().is_none_or(is_origin) {
        return Err("option \"s3.endpoint\": write https://HOST or http://HOST:PORT, without a path".to_owned());
    }
    let has_key = options.access_key.is_some();
    if has_key != options.secret_key.is_some() || (options.session_token.is_some() && !has_key) {
        return Err("option \"s3\": set both \"access-key\" and \"secret-key\"".to_owned());
    }
    Ok(())
}

/// Returns the client of a bucket with a valid name, if its address is allowed. Sends no request.
pub fn client(options: &S3Options, bucket: &str, reach: &Reach) -> Result<AmazonS3, ConnectorError> {
    let amazon = format!("https://s3.{}.amazonaws.com", options.region());
    let endpoint = options.endpoint.as_deref().unwrap_or(&amazon).trim_end_matches('/');
    let is_path_style = options.path_style.unwrap_or(options.endpoint.is_some());
    let endpoint =
        if is_path_style { endpoint.to_owned() } else { endpoint.replacen("://", &format!("://{bucket}."), 1) };
    reach.endpoints.check_url(&endpoint)?;
    let http = HttpClient::new(reach, Headers::default(), options.tls.clone().unwrap_or_default(), RESPONSE_BYTES_MAX);
    let backoff = BackoffConfig { max_backoff: BACKOFF_MAX, ..BackoffConfig::default() };
    let key = Key { options: options.clone(), secrets: reach.secrets.clone(), cached: Mutex::default() };
    let builder = AmazonS3Builder::new()
        .with_bucket_name(bucket)
        .with_region(options.region())
        .with_endpoint(endpoint)
        .with_virtual_hosted_style_request(!is_path_style)
        // Without a provider, the library would ask the machine's metadata service.
        .with_credentials(Arc::new(key))
        .with_skip_signature(options.access_key.is_none())
        .with_disable_bulk_delete(true)
        .with_retry(RetryConfig { backoff, max_retries: RETRIES_MAX, retry_timeout: RETRY_TIMEOUT })
        .with_http_connector(Checked(Arc::new(http)));
    let unusable = |error| format!("no client of the bucket \"{bucket}\" can be set up: {error}");
    builder.build().map_err(|error| ConnectorError::Service { message: unusable(error), remedy: "correct \"s3\"" })
}

struct Key {
    options: S3Options,
    secrets: Secrets,
    cached: Mutex<Option<(Instant, Arc<AwsCredential>)>>,
}

impl fmt::Debug for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Key").finish_non_exhaustive()
    }
}

impl Key {
    async fn secret(&self, name: Option<&SecretName>) -> object_store::Result<Option<String>> {
        let Some(name) = name else { return Ok(None) };
        let value = self.secrets.get(name).await.and_then(|value| {
            // The library panics if it cannot put them into a header.
            let message = "a secret of the option \"s3\" has blanks or characters other than ASCII".to_owned();
            let is_plain = value.bytes().all(|byte| byte.is_ascii_graphic());
            if is_plain { Ok(value) } else { Err(ConnectorError::Service { message, remedy: "store it again" }) }
        });
        value.map(Some).map_err(|error| object_store::Error::Generic { store: "S3", source: error.into() })
    }
}

#[async_trait]
impl CredentialProvider for Key {
    type Credential = AwsCredential;

    async fn get_credential(&self) -> object_store::Result<Arc<AwsCredential>> {
        let mut cached = self.cached.lock().await;
        if let Some((_, key)) = cached.as_ref().filter(|(read_at, _)| read_at.elapsed() < KEY_CACHED_FOR) {
            return Ok(Arc::clone(key));
        }
        let key = Arc::new(AwsCredential {
            key_id: self.secret(self.options.access_key.as_ref()).await?.unwrap_or_default(),
            secret_key: self.secret(self.options.secret_key.as_ref()).await?.unwrap_or_default(),
            token: self.secret(self.options.session_token.as_ref()).await?,
        });
        *cached = Some((Instant::now(), Arc::clone(&key)));
        Ok(key)
    }
}

#[derive(Clone)]
struct Checked(Arc<HttpClient>);

impl fmt::Debug for Checked {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Checked").finish_non_exhaustive()
    }
}

impl HttpConnector for Checked {
    fn connect(&self, _: &ClientOptions) -> object_store::Result<client::HttpClient> {
        Ok(client::HttpClient::new(self.clone()))
    }
}

#[async_trait]
impl HttpService for Checked {
    async fn call(&self, request: HttpRequest) -> Result<HttpResponse, HttpError> {
        let (head, body) = request.into_parts();
        let request = http::Request::from_parts(head, body.collect().await?.to_bytes());
        match self.0.send_within(Ok(request), REQUEST_TIMEOUT).await {
            Ok(response) => Ok(response.map(Into::into)),
            // Each of our requests may be repeated. At worst that begins an upload that is never used.
            Err(error @ NoResponse::Unreached(_)) => Err(HttpError::new(HttpErrorKind::Request, error)),
            Err(error) => Err(HttpError::new(HttpErrorKind::Unknown, error)),
        }
    }
}
