//! Clients of S3 and of compatible servers.
//!
//! Invariants:
//! - No write replaces other content. A put uses `PutMode::Create`. `object_store` has no such mode for multipart
//!   uploads, so `transport.rs` adds `If-None-Match: *` to the request that completes them.
//! - No request waits or is retried forever. [`Requests`] limits how many a process has in progress.
//! - A repeated write may arrive once more at any later time, unless it uses [`put_under_new_names`].
//! - Credentials never appear in `Debug` output, errors or logs.
//! - The options take precedence, and the environment fills in the rest. Credentials from the two sources are never
//!   mixed.

mod credentials;
mod new_names;
mod transport;

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use millrace_http::s3::{KeySource, Keys, METADATA_ENDPOINT, Role, needs_path_style, parse_url};
use object_store::aws::{AmazonS3, AmazonS3Builder, AmazonS3ConfigKey as Key};
use object_store::{BackoffConfig, ClientOptions, RetryConfig};
use reqwest::Url;

use self::credentials::Credentials;
use self::transport::Connector;

pub(crate) use new_names::put_under_new_names;
pub(crate) use transport::Requests;

/// Maximum number of times that a large download is resumed.
const RESUMPTIONS_MAX: usize = 100;

/// Default time limit for all retries of a request.
const RETRY_TIMEOUT: Duration = Duration::from_secs(60);

/// Maximum pause before a download is resumed.
const BACKOFF_MAX: Duration = Duration::from_secs(5);

/// Access to S3. As in Amazon's own tools, unset options come from the environment: `AWS_REGION`, `AWS_ENDPOINT_URL_S3`
/// and `AWS_ENDPOINT_URL`. Credentials come from `AWS_ACCESS_KEY_ID`, `AWS_SECRET_ACCESS_KEY` and `AWS_SESSION_TOKEN`,
/// from a web identity, or from the role of the container or machine.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct S3Options {
    /// The server's URL; by default Amazon's own.
    pub endpoint: Option<String>,
    pub region: Option<String>,
    /// The key's id.
    pub access_key: Option<String>,
    pub secret_key: Option<String>,
    /// Whether requests name the bucket in the path instead of the host name. An IP address implies this.
    pub path_style: bool,
    /// Time limit for retries after transient server errors or failed connections; by default a minute.
    pub retry_timeout: Option<Duration>,
}

impl fmt::Debug for S3Options {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { endpoint, region, path_style, retry_timeout, .. } = self;
        let mut out = f.debug_struct("S3Options");
        out.field("endpoint", endpoint).field("region", region).field("path_style", path_style);
        out.field("retry_timeout", retry_timeout).finish_non_exhaustive()
    }
}

impl S3Options {
    /// Returns a client of a bucket. Sends no request yet.
    pub(crate) fn client(
        &self,
        bucket: &str,
        requests: &Requests,
        shared: &SharedCredentials,
    ) -> Result<AmazonS3, object_store::Error> {
        let text = |(name, value): (OsString, OsString)| Some((name.into_string().ok()?, value.into_string().ok()?));
        let environment: BTreeMap<String, String> = std::env::vars_os().filter_map(text).collect();
        let builder = self.builder(bucket, environment.clone());
        let invalid = |reason: String| object_store::Error::Generic { store: "S3", source: reason.into() };
        let bucket_host = check_url(&builder, bucket).map_err(invalid)?;

        let retry_timeout = self.retry_timeout.unwrap_or(RETRY_TIMEOUT);
        let backoff = BackoffConfig { max_backoff: BACKOFF_MAX, ..BackoffConfig::default() };
        let retry = RetryConfig { backoff, max_retries: RESUMPTIONS_MAX, retry_timeout };

        let credentials = shared.get(&builder, &environment).map_err(invalid)?;
        let provider = Arc::new(credentials.clone());
        let region = region_of(&builder);
        let connector = Connector { requests: requests.clone(), credentials, region, retry_timeout, bucket_host };
        builder.with_credentials(provider).with_retry(retry).with_http_connector(connector).build()
    }

    /// Configures a client from the options, and from these environment variables where options are unset.
    fn builder(&self, bucket: &str, environment: impl IntoIterator<Item = (String, String)>) -> AmazonS3Builder {
        let mut builder = AmazonS3Builder::new().with_bucket_name(bucket);
        let keys = self.access_key.as_ref().zip(self.secret_key.as_ref());
        let mut of_s3 = None;
        let mut of_all = None;
        for (name, value) in environment.into_iter().filter(|(_, value)| !value.is_empty()) {
            let Some(key) = name.strip_prefix("AWS_").and_then(|_| name.to_ascii_lowercase().parse::<Key>().ok())
            else {
                continue;
            };
            match key {
                Key::S3Endpoint => of_s3 = Some(value),
                Key::Endpoint => of_all = Some(value),
                // The environment must not change the bucket or the protocol settings.
                Key::Bucket | Key::VirtualHostedStyleRequest | Key::ConditionalPut | Key::Client(_) => {}
                key if keys.is_some() && is_credential_key(&key) => {}
                key => builder = builder.with_config(key, value),
            }
        }
        if let Some(region) = &self.region {
            builder = builder.with_region(region);
        }
        if let Some((id, key)) = keys {
            builder = builder.with_access_key_id(id).with_secret_access_key(key);
        }
        let mut client = ClientOptions::new();
        let endpoint = self.endpoint.clone().or(of_s3).or(of_all);
        let mut path_style = self.path_style || needs_path_style(bucket, endpoint.is_none());
        if let Some(endpoint) = endpoint {
            let endpoint = endpoint.trim_end_matches('/');
            path_style |= Url::parse(endpoint).is_ok_and(|url| url.domain().is_none());
            client = client.with_allow_http(endpoint.starts_with("http://"));
            builder = builder.with_endpoint(match endpoint.split_once("://") {
                Some((scheme, host)) if !path_style => format!("{scheme}://{bucket}.{host}"),
                _ => endpoint.to_owned(),
            });
        }
        builder.with_virtual_hosted_style_request(!path_style).with_client_options(client)
    }
}

fn region_of(builder: &AmazonS3Builder) -> String {
    builder.get_config_value(&Key::Region).unwrap_or_else(|| "us-east-1".to_owned())
}

/// The credentials of all clients of a process, so that none of them fails while another has valid keys.
#[derive(Debug, Clone)]
pub(crate) struct SharedCredentials {
    retry_timeout: Duration,
    known: Arc<Mutex<Option<Credentials>>>,
}

impl SharedCredentials {
    pub(crate) fn new(options: &S3Options) -> Self {
        Self { retry_timeout: options.retry_timeout.unwrap_or(RETRY_TIMEOUT), known: Arc::default() }
    }

    fn get(&self, builder: &AmazonS3Builder, environment: &BTreeMap<String, String>) -> Result<Credentials, String> {
        let mut known = self.known.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(credentials) = &*known {
            return Ok(credentials.clone());
        }
        Ok(known.insert(credentials_of(builder, environment, self.retry_timeout)?).clone())
    }
}

/// Returns the configured keys, or else the role of the machine or pod.
fn credentials_of(
    builder: &AmazonS3Builder,
    environment: &BTreeMap<String, String>,
    retry_timeout: Duration,
) -> Result<Credentials, String> {
    // A value that was taken from a file often ends with a line break.
    let value = |key| builder.get_config_value(&key).map(|value| value.trim_end_matches(['\r', '\n']).to_owned());
    match (value(Key::AccessKeyId), value(Key::SecretAccessKey)) {
        (Some(id), Some(secret)) => {
            let keys = Keys { id, secret, token: value(Key::Token) };
            Ok(Credentials::Fixed(Arc::new(keys.checked()?)))
        }
        (None, None) => {
            let source = KeySource::from_variables(|name| match name {
                "AWS_REGION" => Some(region_of(builder)),
                METADATA_ENDPOINT => value(Key::MetadataEndpoint).or_else(|| environment.get(name).cloned()),
                _ => environment.get(name).cloned(),
            });
            Role::new(source, retry_timeout).map(Credentials::Role).map_err(|error| error.to_string())
        }
        _ => Err("set both AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or neither".to_owned()),
    }
}

/// Rejects a URL on which `object_store` would panic. Returns the host if it is the bucket's name in front of an endpoint.
fn check_url(builder: &AmazonS3Builder, bucket: &str) -> Result<Option<String>, String> {
    let is_in_host = builder.get_config_value(&Key::VirtualHostedStyleRequest).is_some_and(|value| value == "true");
    let endpoint = builder.get_config_value(&Key::Endpoint);
    let region = region_of(builder);
    let text = match &endpoint {
        Some(endpoint) => endpoint.clone(),
        None if is_in_host => format!("https://{bucket}.s3.{region}.amazonaws.com"),
        None => format!("https://s3.{region}.amazonaws.com"),
    };

    // The message omits the URL, which may contain a password.
    match parse_url(&text) {
        Some(url) if is_in_host && endpoint.is_some() => Ok(url.host_str().map(str::to_owned)),
        Some(_) => Ok(None),
        None => Err(format!(
            "the bucket {bucket} has no valid URL: s3.endpoint or AWS_ENDPOINT_URL must have the form \
             https://HOST[:PORT], and the region and the bucket must be valid in a host name"
        )),
    }
}

/// Returns whether an option is part of the credentials. Credentials from different sources are never mixed, because a
/// session token is valid only with its own keys.
fn is_credential_key(key: &Key) -> bool {
    matches!(
        key,
        Key::AccessKeyId
            | Key::SecretAccessKey
            | Key::Token
            | Key::SkipSignature
            | Key::WebIdentityTokenFile
            | Key::RoleArn
            | Key::RoleSessionName
            | Key::ContainerCredentialsRelativeUri
            | Key::ContainerCredentialsFullUri
            | Key::ContainerAuthorizationTokenFile
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    const ENVIRONMENT: [(&str, &str); 8] = [
        ("AWS_ACCESS_KEY_ID", "env-id"),
        ("AWS_SECRET_ACCESS_KEY", "env-key"),
        ("AWS_SESSION_TOKEN", "env-token"),
        ("AWS_ENDPOINT_URL", "https://all.example"),
        ("AWS_ENDPOINT_URL_S3", "http://s3.example/"),
        ("AWS_ALLOW_HTTP", "false"),
        ("AWS_REGION", "eu-west-1"),
        ("AWS_BUCKET", "another"),
    ];

    fn built(options: &S3Options) -> [Option<String>; 6] {
        let environment = ENVIRONMENT.map(|(name, value)| (name.to_owned(), value.to_owned()));
        let builder = options.builder("bucket", environment);
        let keys = [Key::AccessKeyId, Key::SecretAccessKey, Key::Token, Key::Endpoint, Key::Region, Key::Bucket];
        assert_eq!(builder.get_config_value(&Key::S3Endpoint), None, "it would go before the one that counts");
        keys.map(|key| builder.get_config_value(&key))
    }

    fn values(values: [&str; 6]) -> [Option<String>; 6] {
        values.map(|value| Some(value.to_owned()).filter(|value| !value.is_empty()))
    }

    #[test]
    fn the_environment_says_what_the_options_leave_open_and_nothing_else() {
        let path_style = S3Options { path_style: true, ..S3Options::default() };
        let from_environment = ["env-id", "env-key", "env-token", "http://s3.example", "eu-west-1", "bucket"];
        assert_eq!(built(&path_style), values(from_environment));
        let stated = S3Options {
            endpoint: Some("http://127.0.0.1:8333".to_owned()),
            region: Some("us-east-2".to_owned()),
            access_key: Some("id".to_owned()),
            secret_key: Some("key".to_owned()),
            ..path_style
        };
        assert_eq!(built(&stated), values(["id", "key", "", "http://127.0.0.1:8333", "us-east-2", "bucket"]));
    }

    fn at(endpoint: &str) -> S3Options {
        S3Options { endpoint: Some(endpoint.to_owned()), ..S3Options::default() }
    }

    #[test]
    fn the_bucket_is_put_in_front_of_a_host_name_but_not_of_an_ip_address() {
        for (endpoint, host) in [
            ("http://127.0.0.1:8333", None),
            ("http://[::1]:8333", None),
            ("https://s3.example", Some("bucket.s3.example".to_owned())),
        ] {
            assert_eq!(check_url(&at(endpoint).builder("bucket", []), "bucket"), Ok(host));
        }
    }

    #[test]
    fn a_name_that_no_host_can_have_is_put_in_the_path() {
        for (options, bucket) in [(at("https://s3.example"), "a_b"), (S3Options::default(), "a.b")] {
            let is_in_host = options.builder(bucket, []).get_config_value(&Key::VirtualHostedStyleRequest);
            assert_eq!(is_in_host.as_deref(), Some("false"), "{bucket}");
        }
    }

    #[test]
    fn an_invalid_url_is_an_error() {
        for endpoint in ["", "s3.example:9000", "127.0.0.1:9000", "http://a b", "http://1.2.3.4.5", "http://s3:port"] {
            assert!(check_url(&at(endpoint).builder("bucket", []), "bucket").is_err(), "{endpoint}");
        }
        assert!(check_url(&S3Options::default().builder("xn--0", []), "xn--0").is_err());
    }
}
