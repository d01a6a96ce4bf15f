//! Gets access tokens from an identity provider, with OAuth's client credentials grant (RFC 6749, section 4.4).

use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use bytes::Bytes;
use http::header::{ACCEPT, AUTHORIZATION, CONTENT_TYPE};
use http::{Request, Response, StatusCode};
use millrace_connector_api::AccessPolicy;
use serde_json::Value;
use tokio::sync::Mutex;
use tokio::time::Instant;

use crate::http_client::{HttpClient, NoResponse, escaped};
use crate::http_headers::Headers;
use crate::tls_options::TlsOptions;

/// Time limit of a request for a token.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);

/// Maximum length of a response, in bytes, and of the provider's message in an error, in characters.
const RESPONSE_BYTES_MAX: usize = 256 * 1024;
const MESSAGE_CHARS_MAX: usize = 500;

/// The lifetime of a token if the provider states none, and the longest one that is believed.
const LIFETIME: Duration = Duration::from_secs(300);
const LIFETIME_MAX: Duration = Duration::from_secs(24 * 3600);

/// The part of its lifetime after which a token is replaced; Kafka's `sasl.login.refresh.window.factor`.
const RENEWAL_SHARE: f64 = 0.8;

/// Minimum time between requests that follow a failure or a refused token. Callers retry more often than that, and
/// providers limit the rate.
const PAUSE: Duration = Duration::from_secs(2);

/// What a client tells the provider. Has no `Debug`, since it holds a secret.
pub struct ClientCredentials {
    /// The token endpoint.
    pub url: String,
    pub id: String,
    pub secret: String,
    pub scope: Option<String>,
}

/// Why there is no token.
#[derive(Debug, Clone)]
pub struct NoToken {
    pub message: String,
    /// Whether a later request may succeed with the same credentials.
    pub is_transient: bool,
}

/// Fetches the tokens of one client, and caches the newest.
pub struct Tokens {
    http: HttpClient,
    used: millrace_connector_api::UsedSecrets,
    /// Held during a request, so that connections that open together share a token.
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    token: Option<Token>,
    failure: Option<(Instant, NoToken)>,
    discarded_at: Option<Instant>,
}

struct Token {
    text: String,
    asked_at: Instant,
    lifetime: Duration,
}

impl Tokens {
    pub fn new(policy: &AccessPolicy, tls: TlsOptions) -> Self {
        let http = HttpClient::new(policy, Headers::default(), tls, RESPONSE_BYTES_MAX);
        Self { http, used: policy.secrets.used.clone(), state: Mutex::default() }
    }

    /// Returns a valid token. While the provider is down, that is the cached one until it expires.
    pub async fn get(&self, credentials: &ClientCredentials) -> Result<String, NoToken> {
        let mut state = self.state.lock().await;
        let younger = |token: Option<&Token>, share: f64| {
            token
                .filter(|token| token.asked_at.elapsed() < token.lifetime.mul_f64(share))
                .map(|token| token.text.clone())
        };
        if let Some(text) = younger(state.token.as_ref(), RENEWAL_SHARE) {
            return Ok(text);
        }
        let failure = match state.failure.clone().filter(|(at, _)| at.elapsed() < PAUSE) {
            Some((_, failure)) => failure,
            None => match self.fetch(credentials).await {
                Ok(token) => return Ok(state.token.insert(token).text.clone()),
                Err(failure) => state.failure.insert((Instant::now(), failure)).1.clone(),
            },
        };
        younger(state.token.as_ref(), 1.0).ok_or(failure)
    }

    /// Forgets the cached token, because a service has refused it.
    pub async fn discard(&self) {
        let mut state = self.state.lock().await;
        if state.discarded_at.is_none_or(|at| at.elapsed() >= PAUSE) {
            state.token = None;
            state.discarded_at = Some(Instant::now());
        }
    }

    async fn fetch(&self, credentials: &ClientCredentials) -> Result<Token, NoToken> {
        let ClientCredentials { url, id, secret, .. } = credentials;
        let asked_at = Instant::now();
        // Kafka's clients send id and secret as they are, and the RFC wants them escaped. Providers expect either.
        let literal = format!("{id}:{secret}");
        let standard = format!("{}:{}", escaped(id), escaped(secret));
        let mut response = self.ask(credentials, &literal).await?;
        if matches!(response.status(), StatusCode::BAD_REQUEST | StatusCode::UNAUTHORIZED) && standard != literal {
            response = self.ask(credentials, &standard).await?;
        }
        let status = response.status();
        let body: Value = serde_json::from_slice(response.body()).unwrap_or_default();
        if let Some(text) = body["access_token"].as_str().filter(|text| status.is_success() && !text.is_empty()) {
            self.used.note(text.as_bytes());
            // Some providers write the number as a string.
            let seconds = body["expires_in"].as_u64().or_else(|| body["expires_in"].as_str()?.parse().ok());
            let lifetime = seconds.map_or(LIFETIME, Duration::from_secs).min(LIFETIME_MAX);
            return Ok(Token { text: text.to_owned(), asked_at, lifetime });
        }
        let words: Vec<&str> =
            ["error", "error_description"].iter().filter_map(|field| body[*field].as_str()).collect();
        let is_refusal = status == StatusCode::UNAUTHORIZED
            || (status.is_client_error() && status != StatusCode::TOO_MANY_REQUESTS && !words.is_empty());
        let mut said = if words.is_empty() { "no token".to_owned() } else { words.join(": ") };
        if !secret.is_empty() {
            said = said.replace(secret, "…");
        }
        let said: String = said.chars().take(MESSAGE_CHARS_MAX).collect();
        Err(no_token(url, &format!("it responded with {status} ({said})"), !is_refusal))
    }

    async fn ask(&self, credentials: &ClientCredentials, user_info: &str) -> Result<Response<Bytes>, NoToken> {
        let scope = credentials.scope.as_ref().map_or_else(String::new, |scope| format!("&scope={}", escaped(scope)));
        let request = Request::post(&credentials.url)
            .header(AUTHORIZATION, format!("Basic {}", STANDARD.encode(user_info)))
            .header(ACCEPT, "application/json")
            .header(CONTENT_TYPE, "application/x-www-form-urlencoded")
            .body(Bytes::from(format!("grant_type=client_credentials{scope}")));
        let response = self.http.send_within(request, REQUEST_TIMEOUT).await;
        response
            .map_err(|error| no_token(&credentials.url, &error.to_string(), !matches!(error, NoResponse::NotSent(_))))
    }
}

fn no_token(url: &str, reason: &str, is_transient: bool) -> NoToken {
    NoToken { message: format!("the identity provider {url} did not issue a token: {reason}"), is_transient }
}

#[cfg(test)]
mod tests {
    use millrace_test_http::{Server, response};

    use super::*;

    fn credentials(server: &Server, secret: &str) -> ClientCredentials {
        let scope = Some("kafka read".to_owned());
        ClientCredentials { url: format!("{}/token", server.origin), id: "job".into(), secret: secret.into(), scope }
    }

    fn token(text: &str) -> String {
        response("200 OK", &format!(r#"{{"access_token": "{text}", "expires_in": "1000"}}"#))
    }

    async fn skip(seconds: u64) {
        tokio::time::pause();
        tokio::time::advance(Duration::from_secs(seconds)).await;
        tokio::time::resume();
    }

    #[tokio::test]
    async fn a_token_is_renewed_before_it_expires_and_outlasts_the_providers_outage() {
        let away = response("503 Service Unavailable", "");
        let server = Server::answering([token("one"), away.clone(), away, token("two"), token("three")]).await;
        let tokens = Tokens::new(&server.policy(), TlsOptions::default());
        let credentials = credentials(&server, "sesame");
        for (seconds, expected, requests) in
            [(0, Some("one"), 1), (500, Some("one"), 1), (350, Some("one"), 2), (200, None, 3), (3, Some("two"), 4)]
        {
            skip(seconds).await;
            let found = tokens.get(&credentials).await.map_err(|failure| assert!(failure.is_transient)).ok();
            assert_eq!((found.as_deref(), server.requests().len()), (expected, requests));
        }
        tokens.discard().await;
        assert_eq!(tokens.get(&credentials).await.unwrap(), "three");
        let request = &server.requests()[0];
        assert!(request.starts_with("POST /token ") && request.contains("Basic am9iOnNlc2FtZQ=="), "{request}");
        assert!(request.ends_with("\r\n\r\ngrant_type=client_credentials&scope=kafka%20read"), "{request}");
    }

    #[tokio::test]
    async fn a_refusal_has_the_providers_words_but_not_the_secret() {
        let refusal = response("400 Bad Request", r#"{"error": "invalid_client", "error_description": "not a+b"}"#);
        let server = Server::answering([refusal.clone(), refusal]).await;
        let tokens = Tokens::new(&server.policy(), TlsOptions::default());
        let failure = tokens.get(&credentials(&server, "a+b")).await.unwrap_err();
        assert!(failure.message.ends_with("(invalid_client: not …)") && !failure.is_transient, "{failure:?}");
        assert!(server.requests()[1].contains(&STANDARD.encode("job:a%2Bb")));

        let tokens = Tokens::new(&AccessPolicy::none(), TlsOptions::default());
        let failure = tokens.get(&credentials(&server, "a")).await.unwrap_err();
        assert!(failure.message.contains("is not allowed") && !failure.is_transient, "{failure:?}");
        assert_eq!(server.requests().len(), 2);
    }
}
