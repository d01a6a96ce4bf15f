//! The options of authentication, of stored secrets and of the audit log.

use std::net::ToSocketAddrs;
use std::path::PathBuf;

use anyhow::{Context, Result, ensure};
use millrace_jobmanager::AdminToken;
use millrace_rest::{AuditLog, Oidc, OidcClient, OidcOptions};
use millrace_types::Role;
use millrace_types::Setting;

use super::{Configuration, POSTGRES_LISTEN, checks};

const AUTHENTICATION: &str = "security.authentication.enabled";
const ADMIN_TOKEN: &str = "security.authentication.admin-token";
const AUDIT_FILE: &str = "security.audit.file";
const AUDIT_SIZE: &str = "security.audit.max-size";
const AUDIT_FILES: &str = "security.audit.max-files";
const SECRETS_KEY: &str = "security.secrets.key";
const OIDC_CLIENT: &str = "security.oidc.client-id";
const OIDC_SECRET: &str = "security.oidc.client-secret";
const OIDC_SCOPES: &str = "security.oidc.scopes";
const OIDC_ISSUER: &str = "security.oidc.issuer";
const OIDC_AUDIENCE: &str = "security.oidc.audience";
const OIDC_TENANT: &str = "security.oidc.tenant-claim";
const OIDC_ROLE: &str = "security.oidc.role-claim";
const OIDC_ROLES: &str = "security.oidc.roles";

/// Minimum length of a token or key that a user chooses: shorter ones can be guessed.
pub(crate) const CHOSEN_LENGTH_MIN: usize = 32;

/// Maximum number of older audit logs.
const AUDIT_FILES_MAX: u32 = 1_000;

pub(super) const OPTIONS: &[Setting<()>] = &[
    Setting::new(
        AUTHENTICATION,
        "",
        "whether clients need a token; defaults to true if the REST API listens on a non-loopback address",
        checks::FLAG,
    ),
    Setting::secret(
        ADMIN_TOKEN,
        "admin token of at least 32 letters and digits; if unset, one is generated and printed on first start",
    ),
    Setting::new(
        AUDIT_FILE,
        "",
        "audit log file, with one JSON line per request that may have made a change; disabled by default",
        checks::TEXT,
    ),
    Setting::new(AUDIT_SIZE, "100 mb", "size at which the audit log is rotated", checks::SIZE),
    Setting::new(AUDIT_FILES, "10", "number of rotated audit logs that are kept", checks::COUNT),
    Setting::secret(
        SECRETS_KEY,
        "encryption key for tenant secrets, optionally followed by comma-separated previous keys for rotation; each \
         needs at least 32 characters; if unset, `millrace standalone` generates a key in its data directory",
    ),
    Setting::new(
        OIDC_ISSUER,
        "",
        "OIDC issuer whose tokens are accepted in addition to the cluster's own: https://HOST/…",
        checks::TEXT,
    ),
    Setting::new(OIDC_AUDIENCE, "millrace", "required audience of OIDC tokens", checks::TEXT),
    Setting::new(OIDC_TENANT, "tenant", "OIDC claim that holds the tenant", checks::TEXT),
    Setting::new(OIDC_ROLE, "role", "OIDC claim that holds the roles, as a string or a list", checks::TEXT),
    Setting::new(
        OIDC_ROLES,
        "",
        "maps values of the role claim to roles, such as data-team=developer,sre=admin; if set, unmapped values grant \
         no role",
        checks::TEXT,
    ),
    Setting::new(OIDC_CLIENT, "", "OIDC client id for signing in to the dashboard", checks::TEXT),
    Setting::secret(OIDC_SECRET, "OIDC client secret for signing in to the dashboard, if the client has one"),
    Setting::new(
        OIDC_SCOPES,
        "",
        "comma-separated OIDC scopes that the dashboard requests in addition to openid",
        checks::TEXT,
    ),
];

/// Adds port 80 to a URL's host if it has no port.
fn with_port(host: &str) -> String {
    let has_port = host.rsplit_once(':').is_some_and(|(_, port)| port.parse::<u16>().is_ok());
    if has_port { host.to_owned() } else { format!("{host}:80") }
}

/// Returns whether all addresses of a name are loopback addresses.
pub(crate) fn is_loopback(listen: &str) -> Result<bool> {
    let mut addresses = listen.to_socket_addrs().with_context(|| format!("cannot listen on {listen}"))?;
    Ok(addresses.all(|address| address.ip().is_loopback()))
}

impl Configuration {
    /// Returns whether clients of a REST API with this address need a token.
    pub(crate) fn asks_for_tokens(&self, listen: &str) -> Result<bool> {
        match self.flag(AUTHENTICATION)? {
            Some(stated) => Ok(stated),
            None => Ok(!is_loopback(listen)?),
        }
    }

    /// Returns the address of the PostgreSQL port. Beyond loopback it needs the tokens and the certificate of the REST API.
    pub(crate) fn postgres_listen(&self, rest: &str, has_tls: bool) -> Result<Option<String>> {
        let Some(listen) = Some(self.text(POSTGRES_LISTEN)).filter(|listen| !listen.is_empty()) else {
            return Ok(None);
        };
        let is_local = is_loopback(listen).with_context(|| format!("{POSTGRES_LISTEN} must be HOST:PORT"))?;
        ensure!(
            is_local || (has_tls && self.asks_for_tokens(rest)?),
            "{POSTGRES_LISTEN} is not a loopback address, which requires authentication and TLS: set {AUTHENTICATION} \
             and security.ssl.rest.enabled to true"
        );
        Ok(Some(listen.to_owned()))
    }

    /// Returns the admin token that the user has chosen.
    pub(crate) fn admin_token(&self) -> Result<Option<AdminToken>> {
        let token = self.text(ADMIN_TOKEN);
        if token.is_empty() {
            return Ok(None);
        }
        // The token is used in headers and cookies.
        let is_plain = token.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_.".contains(&byte));
        ensure!(
            token.len() >= CHOSEN_LENGTH_MIN && is_plain,
            "{ADMIN_TOKEN} needs {CHOSEN_LENGTH_MIN} or more letters and digits: `openssl rand -hex 32` \
             generates such a token"
        );
        Ok(Some(AdminToken::new(token)))
    }

    /// Returns the identity provider whose tokens are accepted.
    pub(crate) fn oidc(&self) -> Result<Option<Oidc>> {
        let issuer = self.text(OIDC_ISSUER).to_owned();
        if issuer.is_empty() {
            return Ok(None);
        }
        let host = issuer.strip_prefix("http://").map(|rest| rest.split('/').next().unwrap_or(rest));
        let is_local = host.is_some_and(|host| is_loopback(&with_port(host)).unwrap_or(false));
        ensure!(
            issuer.starts_with("https://") || is_local,
            "{OIDC_ISSUER} must begin with https://: without encryption anybody on the network path could forge tokens"
        );
        let stated = |key| Some(self.text(key).to_owned()).filter(|text| !text.is_empty());
        let scopes = self.text(OIDC_SCOPES).split([',', ' ']).filter(|scope| !scope.is_empty()).map(str::to_owned);
        let options = OidcOptions {
            client: stated(OIDC_CLIENT).map(|id| OidcClient {
                id,
                secret: stated(OIDC_SECRET),
                scopes: scopes.collect(),
            }),
            issuer,
            audience: self.text(OIDC_AUDIENCE).to_owned(),
            tenant_claim: self.text(OIDC_TENANT).to_owned(),
            role_claim: self.text(OIDC_ROLE).to_owned(),
            roles: role_mapping(self.text(OIDC_ROLES)).context(OIDC_ROLES)?.into_iter().collect(),
        };
        Oidc::new(options).context("cannot set up TLS for the identity provider").map(Some)
    }

    pub(crate) fn audit_log(&self) -> Result<Option<AuditLog>> {
        let (path, files) = (self.text(AUDIT_FILE), self.count(AUDIT_FILES)?);
        ensure!((1..=AUDIT_FILES_MAX).contains(&files), "{AUDIT_FILES} must be from 1 to {AUDIT_FILES_MAX}");
        let bytes = self.bytes(AUDIT_SIZE)?;
        Ok((!path.is_empty()).then(|| AuditLog::new(PathBuf::from(path), bytes, files)))
    }

    /// Returns the configured keys for the secrets of tenants.
    pub(crate) fn secret_keys(&self) -> Result<Vec<String>> {
        let keys = self.text(SECRETS_KEY).split(',').map(str::trim).filter(|key| !key.is_empty());
        ensure!(
            keys.clone().all(|key| key.len() >= CHOSEN_LENGTH_MIN),
            "a key in {SECRETS_KEY} needs {CHOSEN_LENGTH_MIN} or more characters: `openssl rand -hex 32` generates one"
        );
        Ok(keys.map(str::to_owned).collect())
    }
}

/// Parses `VALUE=ROLE,…`. A value in double quotes may have commas, as the names of LDAP groups do.
fn role_mapping(text: &str) -> Result<Vec<(String, Role)>> {
    let mut is_quoted = false;
    let pairs = text.split(|letter| {
        is_quoted ^= letter == '"';
        letter == ',' && !is_quoted
    });
    let read = |pair: &str| {
        let wrong = || format!("\"{pair}\" is not VALUE=ROLE; a value with commas needs double quotes");
        let (value, role) = pair.rsplit_once('=').with_context(wrong)?;
        let value = value.trim();
        let unquoted = value.strip_prefix('"').and_then(|rest| rest.strip_suffix('"'));
        Ok((unquoted.unwrap_or(value).to_owned(), role.trim().parse::<Role>().with_context(wrong)?))
    };
    pairs.map(str::trim).filter(|pair| !pair.is_empty()).map(read).collect()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    fn load(define: &[&str]) -> Configuration {
        Configuration::load(None, &define.iter().map(|text| (*text).to_owned()).collect::<Vec<_>>()).unwrap()
    }

    #[test]
    fn tokens_are_required_by_default_on_other_addresses_than_loopback() {
        let asks = |define: &[&str], listen| load(define).asks_for_tokens(listen).unwrap();
        assert!(!asks(&[], "127.0.0.1:8081") && !asks(&[], "[::1]:0"));
        assert!(asks(&[], "0.0.0.0:8081") && asks(&[], "[::]:8081"));
        assert!(asks(&["security.authentication.enabled=true"], "127.0.0.1:8081"));
        assert!(!asks(&["security.authentication.enabled=false"], "0.0.0.0:8081"));
    }

    #[test]
    fn an_identity_provider_requires_tls() {
        let oidc = |define: &[&str]| load(define).oidc();
        assert!(oidc(&[]).unwrap().is_none());
        assert!(oidc(&["security.oidc.issuer=http://127.0.0.1:9000/realm"]).unwrap().is_some());
        let error = |define: &[&str]| format!("{:#}", oidc(define).unwrap_err());
        assert!(error(&["security.oidc.issuer=http://192.0.2.1"]).contains("https://"));
        let roles = ["security.oidc.issuer=http://localhost", "security.oidc.roles=team=develper"];
        assert!(error(&roles).contains("did you mean \"developer\""), "{}", error(&roles));
    }

    #[test]
    fn the_name_of_an_ldap_group_is_mapped_whole() {
        let mapping = role_mapping(r#"data team=developer, "cn=admin,ou=groups"=viewer"#).unwrap();
        assert_eq!(mapping, [("data team".into(), Role::Developer), ("cn=admin,ou=groups".into(), Role::Viewer)]);
        assert!(role_mapping("cn=ops,ou=groups=viewer").unwrap_err().to_string().contains("double quotes"));
    }

    #[test]
    fn a_chosen_token_cannot_be_guessed_and_is_not_shown() {
        let chosen = |token: &str| load(&[&format!("{ADMIN_TOKEN}={token}")]);
        assert!(chosen("").admin_token().unwrap().is_none());
        let long = "a1".repeat(16);
        assert!(chosen(&long).admin_token().unwrap().is_some());
        for wrong in ["short", &format!("{long};"), &format!("{long} x")] {
            assert!(chosen(wrong).admin_token().is_err(), "{wrong}");
        }
        assert!(chosen(&long).all_shown().iter().all(|(_, value)| !value.contains(&long)));
    }
}
