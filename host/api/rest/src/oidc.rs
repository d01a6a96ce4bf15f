//! Verifies the tokens of an OpenID Connect provider, and maps them to principals and roles.
//!
//! Invariants:
//! - A token is accepted only if it is signed with a current key of the provider, is for this cluster's audience, and
//!   has not expired.
//! - A token grants the role that its claims name. Without a role it grants nothing.
//! - Anybody may be able to name a group at the provider. So a name is never split, and with a mapping only the mapping
//!   gives roles.
//! - Keys are fetched at most once in [`REFRESH_MIN`], however many unknown keys are requested.

pub(crate) mod sign_in;
mod signatures;

use std::collections::BTreeMap;
use std::str::FromStr;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use axum::http::StatusCode;
use jsonwebtoken::errors::ErrorKind;
use jsonwebtoken::jwk::JwkSet;
use jsonwebtoken::{Algorithm, DecodingKey, Validation, decode, decode_header};
use millrace_http::{Proxies, SetupError, Tls};
use millrace_jobmanager::{Principal, Tenants};
use millrace_metadata_core::TokenScope;
use millrace_types::{Role, TenantId, Timestamp};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};
use tokio::time::Instant;

use crate::error::RestError;
pub use sign_in::OidcClient;

/// How long the provider's keys are used before they are fetched again.
const REFRESH_AFTER: Duration = Duration::from_secs(600);

/// Minimum time between two fetches.
const REFRESH_MIN: Duration = Duration::from_secs(5);

/// Time limit for the provider's responses.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(5);

/// Maximum size of the provider's responses, in bytes.
const ANSWER_BYTES_MAX: usize = 1024 * 1024;

/// The claims whose text is a list of words (RFC 8693, and Microsoft's name for it).
const SCOPE_CLAIMS: [&str; 2] = ["scope", "scp"];

/// The trusted provider, and the meaning of its claims.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct OidcOptions {
    /// The provider's issuer URL, as in its tokens.
    pub issuer: String,
    /// The audience of its tokens for this cluster.
    pub audience: String,
    /// The claim that names the tenant.
    pub tenant_claim: String,
    /// The claim that names roles, or values that [`Self::roles`] maps to roles.
    pub role_claim: String,
    /// Maps values of the role claim to roles. If it is empty, the values are the names of roles.
    pub roles: BTreeMap<String, Role>,
    /// The dashboard's registration at the provider, if it has one.
    pub client: Option<OidcClient>,
}

/// The provider's metadata, with the address of its keys.
#[derive(Debug, Deserialize)]
struct Discovery {
    issuer: String,
    jwks_uri: String,
    authorization_endpoint: Option<String>,
    token_endpoint: Option<String>,
    userinfo_endpoint: Option<String>,
    token_endpoint_auth_methods_supported: Option<Vec<String>>,
}

/// What the provider publishes.
#[derive(Debug)]
struct Published {
    discovery: Discovery,
    keys: JwkSet,
}

type Claims = Map<String, Value>;

/// Finds a claim by its name, or else by a path. Names may have dots themselves, such as URLs.
fn claim<'a>(claims: &'a Claims, path: &str) -> Option<&'a Value> {
    claims.get(path).or_else(|| {
        let mut splits = path.match_indices('.').map(|(at, _)| (&path[..at], &path[at + 1..]));
        splits.find_map(|(name, rest)| claim(claims.get(name)?.as_object()?, rest))
    })
}

#[derive(Debug, Clone, Default)]
struct Keys {
    set: Option<Arc<Published>>,
    fetched_at: Option<Instant>,
}

impl Keys {
    /// Returns whether to fetch the keys again before looking for this key. `None`: a known key did not fit.
    fn is_stale_for(&self, kid: Option<&str>) -> bool {
        let is_missing =
            self.set.as_ref().zip(kid).is_none_or(|(set, kid)| !kid.is_empty() && set.keys.find(kid).is_none());
        let age = if is_missing { REFRESH_MIN } else { REFRESH_AFTER };
        self.fetched_at.is_none_or(|at| at.elapsed() >= age)
    }
}

/// Verifies tokens of a provider. Cheap to clone; clones share the keys.
#[derive(Debug, Clone)]
pub struct Oidc {
    options: Arc<OidcOptions>,
    http: reqwest::Client,
    keys: Arc<Mutex<Keys>>,
    /// Held while keys are fetched. A request does not take this lock if its key is cached and fresh.
    asking: Arc<tokio::sync::Mutex<()>>,
    sign_ins: Arc<tokio::sync::Semaphore>,
}

impl Oidc {
    /// Trusts a provider. Its keys are fetched when the first token arrives.
    ///
    /// # Errors
    /// If the HTTP client cannot be set up.
    pub fn new(options: OidcOptions) -> Result<Self, SetupError> {
        signatures::install();
        let builder = millrace_http::client(Tls::default(), &Proxies::from_environment())?.timeout(ANSWER_TIMEOUT);
        let sign_ins = Arc::new(tokio::sync::Semaphore::new(sign_in::SIGN_INS_MAX));
        Ok(Self {
            sign_ins,
            http: builder.build()?,
            options: Arc::new(options),
            keys: Arc::default(),
            asking: Arc::default(),
        })
    }

    /// Returns whether a token looks like a JWT. A JWT has three parts, unlike the cluster's own tokens.
    pub(crate) fn may_know(token: &str) -> bool {
        token.split('.').count() == 3
    }

    /// Returns the owner of a token.
    ///
    /// # Errors
    /// 401, with the reason why the token is invalid.
    pub(crate) async fn principal(&self, token: &str, tenants: &Tenants) -> Result<Principal, RestError> {
        self.principal_of(&self.claims(token, &self.options.audience).await?, tenants)
    }

    fn principal_of(&self, claims: &Claims, tenants: &Tenants) -> Result<Principal, RestError> {
        let role = self.role(claims).ok_or_else(|| {
            unauthorized(&format!("its claim \"{}\" names no role: see security.oidc.roles", self.options.role_claim))
        })?;
        let tenant = match claim(claims, &self.options.tenant_claim).filter(|stated| !stated.is_null()) {
            Some(stated) => {
                // Some providers send every attribute as a list.
                let only = stated.as_array().filter(|list| list.len() == 1).and_then(|list| list.first());
                let name = only.unwrap_or(stated).as_str().ok_or_else(|| {
                    unauthorized(&format!("its claim \"{}\" must contain exactly one name", self.options.tenant_claim))
                })?;
                let known = TenantId::new(name).ok().filter(|id| tenants.get(id).is_some());
                known.ok_or_else(|| unauthorized(&format!("there is no tenant \"{name}\"")))?
            }
            // An admin may act for any tenant.
            None if role == Role::Admin => TenantId::default_tenant(),
            None => return Err(unauthorized(&format!("it has no claim \"{}\"", self.options.tenant_claim))),
        };
        let expires_at = claims.get("exp").and_then(Value::as_f64).map(|seconds| Timestamp((seconds * 1e3) as u64));
        let subject = claims.get("sub").and_then(Value::as_str).map(str::to_owned);
        Ok(Principal { tenant, role, token: None, subject, expires_at, scope: TokenScope::Role })
    }

    /// Verifies a token and returns its claims.
    async fn claims(&self, token: &str, audience: &str) -> Result<Claims, RestError> {
        let header =
            decode_header(token).map_err(|_| unauthorized("it is neither a Millrace token nor a valid JWT"))?;
        if !signatures::ALGORITHMS.contains(&header.alg) {
            return Err(unauthorized(&format!("its signature algorithm {:?} is not accepted", header.alg)));
        }
        let kid = header.kid.unwrap_or_default();
        let verify = |keys: &JwkSet| {
            // A provider with a single key need not name it.
            let key = keys.find(&kid).or_else(|| keys.keys.first().filter(|_| kid.is_empty() && keys.keys.len() == 1));
            key.map(|key| decode(token, &DecodingKey::from_jwk(key)?, &self.validation(header.alg, audience)))
        };
        let mut decoded = verify(&self.published(Some(&kid)).await?.keys);
        // Some providers give a new key the id of the old one.
        if matches!(&decoded, Some(Err(error)) if *error.kind() == ErrorKind::InvalidSignature) {
            decoded = verify(&self.published(None).await?.keys);
        }
        let decoded = decoded.ok_or_else(|| unauthorized("its signing key is unknown to the identity provider"))?;
        decoded.map(|decoded| decoded.claims).map_err(|error| unauthorized(&error.to_string()))
    }

    fn validation(&self, algorithm: Algorithm, audience: &str) -> Validation {
        let mut validation = Validation::new(algorithm);
        validation.set_issuer(&[&self.options.issuer]);
        validation.set_audience(&[audience]);
        validation.set_required_spec_claims(&["exp", "iss", "aud"]);
        validation.validate_nbf = true;
        validation
    }

    /// Returns the highest role that the claims name.
    fn role(&self, claims: &Claims) -> Option<Role> {
        let OidcOptions { role_claim, roles, .. } = &*self.options;
        let names: Vec<&str> = match claim(claims, role_claim)? {
            Value::String(text) if SCOPE_CLAIMS.contains(&role_claim.as_str()) => text.split(' ').collect(),
            Value::String(text) => vec![text.as_str()],
            Value::Array(values) => values.iter().filter_map(Value::as_str).collect(),
            _ => return None,
        };
        let role = |name: &str| if roles.is_empty() { Role::from_str(name).ok() } else { roles.get(name).copied() };
        names.into_iter().filter_map(role).max()
    }

    fn lock_keys(&self) -> MutexGuard<'_, Keys> {
        self.keys.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the provider's keys and endpoints. Fetches them again if the cached keys are stale or lack `kid`.
    async fn published(&self, kid: Option<&str>) -> Result<Arc<Published>, RestError> {
        let known = self.lock_keys().clone();
        if known.is_stale_for(kid) {
            let _turn = self.asking.lock().await;
            // The previous holder of the lock may have fetched the keys.
            if self.lock_keys().is_stale_for(kid) {
                let fetched = self.fetch().await;
                let mut keys = self.lock_keys();
                keys.fetched_at = Some(Instant::now());
                match fetched {
                    Ok(set) => keys.set = Some(Arc::new(set)),
                    Err(error) => {
                        tracing::warn!(issuer = %self.options.issuer, "the provider's keys cannot be fetched: {error}");
                    }
                }
            }
        }
        let set = self.lock_keys().set.clone();
        set.ok_or_else(|| {
            let text =
                format!("The identity provider {} did not return its keys: try again in a moment", self.options.issuer);
            RestError::new(StatusCode::SERVICE_UNAVAILABLE, text)
        })
    }

    async fn fetch(&self) -> Result<Published, String> {
        let issuer = self.options.issuer.trim_end_matches('/');
        let found: Discovery = self.get(&format!("{issuer}/.well-known/openid-configuration")).await?;
        if found.issuer != self.options.issuer {
            return Err(format!(
                "the provider reports the issuer {}: set security.oidc.issuer to that value",
                found.issuer
            ));
        }
        let listed: Claims = self.get(&found.jwks_uri).await?;
        let listed =
            listed.get("keys").and_then(Value::as_array).ok_or_else(|| format!("{} lists no keys", found.jwks_uri))?;
        // RFC 7517 has keys of unknown kinds ignored, such as those for encryption.
        let keys = listed.iter().filter_map(|key| Deserialize::deserialize(key).ok()).collect();
        Ok(Published { discovery: found, keys: JwkSet { keys } })
    }

    async fn get<T: DeserializeOwned>(&self, url: &str) -> Result<T, String> {
        let answer = self.http.get(url).send().await.and_then(reqwest::Response::error_for_status);
        read_json(url, answer).await
    }
}

async fn read_json<T: DeserializeOwned>(url: &str, answer: reqwest::Result<reqwest::Response>) -> Result<T, String> {
    let describe = |error: reqwest::Error| format!("{url}: {}", error.without_url());
    let mut answer = answer.map_err(describe)?;
    let mut body = Vec::new();
    while let Some(chunk) = answer.chunk().await.map_err(describe)? {
        if body.len() + chunk.len() > ANSWER_BYTES_MAX {
            return Err(format!("the response from {url} exceeds {ANSWER_BYTES_MAX} bytes"));
        }
        body.extend_from_slice(&chunk);
    }
    serde_json::from_slice(&body).map_err(|error| format!("{url}: {error}"))
}

fn unauthorized(reason: &str) -> RestError {
    RestError::new(StatusCode::UNAUTHORIZED, format!("The token was rejected: {reason}"))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use serde_json::json;

    use super::*;

    fn role(claim: &str, roles: &[(&str, Role)], value: &Value) -> Option<Role> {
        let options = OidcOptions {
            issuer: "http://127.0.0.1:1".to_owned(),
            audience: "millrace".to_owned(),
            tenant_claim: "tenant".to_owned(),
            role_claim: claim.to_owned(),
            roles: roles.iter().map(|(name, role)| ((*name).to_owned(), *role)).collect(),
            client: None,
        };
        Oidc::new(options).unwrap().role(json!({ claim: value }).as_object().unwrap())
    }

    #[test]
    fn with_a_mapping_only_whole_mapped_names_give_roles() {
        let mapping = [("Data Team", Role::Developer), ("sre", Role::Admin), ("all", Role::Viewer)];
        for value in [json!("Data Team"), json!(["all", "Data Team", "admin"])] {
            assert_eq!(role("groups", &mapping, &value), Some(Role::Developer), "{value}");
        }
        let others = [json!("wiki admin"), json!("former sre"), json!("admin"), json!(["admin"]), json!("Data")];
        for value in others.iter().chain(&[json!([]), json!(7), json!({ "sre": true })]) {
            assert_eq!(role("groups", &mapping, value), None, "{value}");
        }
    }

    #[test]
    fn a_claim_is_found_by_its_name_before_its_path() {
        let claims = json!({ "a.b": 1, "a": { "b": 2, "c": 3 }, "https://x.example/app": { "org.name": { "id": 4 } } });
        let found = |path| claim(claims.as_object().unwrap(), path).and_then(Value::as_u64);
        let paths = ["a.b", "a.c", "https://x.example/app.org.name.id", "a.b.c", "a.", ""];
        assert_eq!(paths.map(found), [Some(1), Some(3), Some(4), None, None, None]);
    }

    #[test]
    fn without_a_mapping_roles_have_their_names_and_only_scopes_are_split() {
        assert_eq!(role("role", &[], &json!(["viewer", "operator", "others"])), Some(Role::Operator));
        assert_eq!(role("role", &[], &json!("wiki admin")), None);
        assert_eq!(role("scope", &[], &json!("openid operator")), Some(Role::Operator));
        assert_eq!(role("scp", &[("jobs", Role::Developer)], &json!("admin jobs")), Some(Role::Developer));
    }
}
