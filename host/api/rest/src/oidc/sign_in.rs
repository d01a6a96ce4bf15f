//! Signs a browser in through the provider: OpenID Connect's authorization code flow, with PKCE.
//!
//! Invariant: the cluster keeps nothing between the two steps. The page holds the verifier, and the nonce is derived
//! from it, so a code is of use only to the page that asked for it.

use axum::http::{StatusCode, header};
use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use millrace_jobmanager::{Principal, Tenants};
use millrace_rest_api::{ErrorCode, ProviderCode, ProviderRedirect};
use reqwest::Url;
use ring::digest::{SHA256, digest};
use serde::Deserialize;
use serde_json::Value;

use super::{Claims, Discovery, Oidc, claim, read_json, unauthorized};
use crate::error::RestError;

/// Maximum number of codes that are redeemed at the same time. Anybody can send one.
pub(super) const SIGN_INS_MAX: usize = 16;

/// The dashboard's registration at the provider.
#[derive(Clone, PartialEq, Eq)]
pub struct OidcClient {
    /// The client's id.
    pub id: String,
    /// `None` for a public client.
    pub secret: Option<String>,
    /// The scopes to ask for besides `openid`.
    pub scopes: Vec<String>,
}

impl std::fmt::Debug for OidcClient {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("OidcClient").field("id", &self.id).finish_non_exhaustive()
    }
}

/// The answer of the token endpoint.
#[derive(Deserialize)]
struct Tokens {
    id_token: Option<String>,
    access_token: Option<String>,
    error: Option<String>,
    error_description: Option<String>,
}

pub(crate) struct ProviderLogin<'a> {
    oidc: &'a Oidc,
    client: &'a OidcClient,
}

impl<'a> ProviderLogin<'a> {
    pub(crate) fn of(oidc: &'a Oidc) -> Option<Self> {
        oidc.options.client.as_ref().map(|client| Self { oidc, client })
    }

    /// Returns where the browser goes to sign in. The provider checks `redirect_uri` against the registration.
    pub(crate) async fn begin(&self, redirect_uri: &str) -> Result<ProviderRedirect, RestError> {
        let published = self.oidc.published(Some("")).await?;
        let url = published.discovery.authorization_endpoint.as_deref().and_then(|url| Url::parse(url).ok());
        let url = url.filter(|url| matches!(url.scheme(), "http" | "https"));
        let mut url = url.ok_or_else(|| failed("its discovery document has no authorization_endpoint"))?;
        let (state, verifier) = (random()?, random()?);
        let others = self.client.scopes.iter().map(String::as_str).filter(|scope| *scope != "openid");
        url.query_pairs_mut().extend_pairs([
            ("response_type", "code"),
            ("client_id", &self.client.id),
            ("redirect_uri", redirect_uri),
            ("scope", &std::iter::once("openid").chain(others).collect::<Vec<_>>().join(" ")),
            ("state", &state),
            ("nonce", &nonce(&verifier)),
            ("code_challenge", &hash(&verifier)),
            ("code_challenge_method", "S256"),
        ]);
        Ok(ProviderRedirect { url: url.into(), state, verifier })
    }

    /// Returns the user who has signed in.
    pub(crate) async fn finish(&self, code: &ProviderCode, tenants: &Tenants) -> Result<Principal, RestError> {
        let oidc = self.oidc;
        let _turn = oidc
            .sign_ins
            .try_acquire()
            .map_err(|_| RestError::try_again("Too many sign-ins are in progress: try again"))?;
        let discovery = &oidc.published(Some("")).await?.discovery;
        let Tokens { id_token, access_token, error, error_description } = self.redeem(discovery, code).await?;
        if let Some(error) = error {
            let text = format!(
                "The identity provider rejected the sign-in ({error}): {}",
                error_description.unwrap_or_default()
            );
            return Err(RestError::new(StatusCode::UNAUTHORIZED, text));
        }
        let mut claims =
            oidc.claims(&id_token.ok_or_else(|| failed("it returned no ID token"))?, &self.client.id).await?;
        let text = |name| claims.get(name).and_then(Value::as_str);
        if text("nonce") != Some(&nonce(&code.verifier))
            || text("azp").is_some_and(|party| party != self.client.id)
            || text("sub").is_none()
        {
            return Err(unauthorized("it was issued for a different sign-in attempt"));
        }
        // Providers differ in where they put a user's groups.
        let access_token = access_token.unwrap_or_default();
        if let Ok(more) = oidc.claims(&access_token, &oidc.options.audience).await {
            add_missing(&mut claims, more);
        }
        let lacks_one =
            [&oidc.options.role_claim, &oidc.options.tenant_claim].iter().any(|name| claim(&claims, name).is_none());
        if let Some(url) = discovery.userinfo_endpoint.as_ref().filter(|_| lacks_one) {
            let answer = oidc.http.get(url).bearer_auth(&access_token).send().await;
            match read_json(url, answer.and_then(reqwest::Response::error_for_status)).await {
                Ok(more) => add_missing(&mut claims, more),
                Err(error) => tracing::warn!("a user's claims cannot be fetched: {error}"),
            }
        }
        oidc.principal_of(&claims, tenants)
    }

    async fn redeem(&self, discovery: &Discovery, code: &ProviderCode) -> Result<Tokens, RestError> {
        let url = discovery
            .token_endpoint
            .as_deref()
            .ok_or_else(|| failed("its discovery document has no token_endpoint"))?;
        let mut request = self.oidc.http.post(url).header(header::CONTENT_TYPE, "application/x-www-form-urlencoded");
        let mut form = vec![
            ("grant_type", "authorization_code"),
            ("code", &code.code),
            ("code_verifier", &code.verifier),
            ("redirect_uri", &code.redirect_uri),
            ("client_id", &self.client.id),
        ];
        let methods = discovery.token_endpoint_auth_methods_supported.as_ref();
        let takes_basic = methods.is_none_or(|methods| methods.iter().any(|method| method == "client_secret_basic"));
        match &self.client.secret {
            Some(secret) if takes_basic => {
                request = request.basic_auth(form_encoded(&self.client.id), Some(form_encoded(secret)))
            }
            Some(secret) => form.push(("client_secret", secret)),
            None => {}
        }
        let answer = request.body(serde_urlencoded::to_string(form).unwrap_or_default()).send().await;
        read_json(url, answer).await.map_err(|error| failed(&error))
    }
}

/// Adds claims about the same user.
fn add_missing(claims: &mut Claims, more: Claims) {
    if more.get("sub") == claims.get("sub") {
        for (name, value) in more {
            claims.entry(name).or_insert(value);
        }
    }
}

/// RFC 6749, 2.3.1, has a client's id and secret encoded before they go into the header.
fn form_encoded(text: &str) -> String {
    serde_urlencoded::to_string([("", text)]).unwrap_or_default().trim_start_matches('=').to_owned()
}

fn random() -> Result<String, RestError> {
    let bytes = ring::rand::generate::<[u8; 32]>(&ring::rand::SystemRandom::new());
    Ok(URL_SAFE_NO_PAD
        .encode(bytes.map_err(|_| RestError::try_again("The system's random number generator failed."))?.expose()))
}

fn hash(text: &str) -> String {
    URL_SAFE_NO_PAD.encode(digest(&SHA256, text.as_bytes()))
}

fn nonce(verifier: &str) -> String {
    hash(&format!("nonce {verifier}"))
}

fn failed(reason: &str) -> RestError {
    RestError::new(StatusCode::BAD_GATEWAY, format!("The identity provider cannot sign you in: {reason}"))
        .with_code(ErrorCode::Unavailable)
}
