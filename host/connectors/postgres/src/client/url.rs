//! The option `url`, in the form that libpq and JDBC share.

use std::fmt;

use millrace_types::host_and_port;
use percent_encoding::percent_decode_str;
use serde::{Deserialize, Deserializer, de};

const DEFAULT_PORT: u16 = 5432;

const NO_PASSWORD: &str = "it must not contain the password. Store the password with `millrace secret set NAME`, and \
                           set password = { secret = \"NAME\" } (SQL: 'password' = '${secret:NAME}'; mirror: --source \
                           or --sink 'password=${secret:NAME}')";

/// Parameters that tune another driver, or choose among several hosts. None affects the data or its protection.
const IGNORED: &str = "\
    connect_timeout keepalives keepalives_idle keepalives_interval keepalives_count tcp_user_timeout client_encoding \
    fallback_application_name target_session_attrs load_balance_hosts sslcompression sslsni sslnegotiation \
    stringtype reWriteBatchedInserts prepareThreshold preparedStatementCacheQueries preparedStatementCacheSizeMiB \
    preferQueryMode defaultRowFetchSize adaptiveFetch maxResultBuffer binaryTransfer binaryTransferEnable \
    binaryTransferDisable autosave cleanupSavepoints connectTimeout loginTimeout socketTimeout cancelSignalTimeout \
    sslResponseTimeout sslNegotiation tcpKeepAlive tcpNoDelay sendBufferSize receiveBufferSize targetServerType \
    loadBalanceHosts hostRecheckSeconds assumeMinServerVersion protocolVersion loggerLevel loggerFile \
    logUnclosedConnections logServerErrorDetail escapeSyntaxCallMode allowEncodingChanges charSet characterEncoding \
    useUnicode serverTimezone autoReconnect rewriteBatchedStatements pgbouncer connection_limit pool_timeout";

/// libpq's `sslmode`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum SslMode {
    Disable,
    Prefer,
    Require,
    VerifyCa,
    VerifyFull,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Url {
    /// An IPv6 address keeps its brackets.
    pub host: String,
    pub port: u16,
    pub user: String,
    pub database: String,
    pub ssl_mode: Option<SslMode>,
    pub requires_channel_binding: bool,
    pub application_name: String,
    /// Arguments for the server process, such as `-c search_path=shop`.
    pub options: String,
    /// The exact names in the `search_path`. Empty for the server's default.
    pub schemas: Vec<String>,
    pub is_read_only: bool,
}

impl Url {
    /// Errors never repeat the text, which may contain a password.
    fn parse(text: &str) -> Result<Self, String> {
        let is_jdbc = text.starts_with("jdbc:");
        let text = text.strip_prefix("jdbc:").unwrap_or(text);
        let rest = text.strip_prefix("postgres://").or_else(|| text.strip_prefix("postgresql://"));
        let rest = rest.ok_or("write postgres://USER@HOST:PORT/DATABASE")?;
        let (rest, query) = rest.split_once('?').unwrap_or((rest, ""));
        let (user, rest) = rest.rsplit_once('@').unwrap_or(("", rest));
        if user.contains(':') {
            return Err(NO_PASSWORD.to_owned());
        }
        let (authority, database) = rest.split_once('/').unwrap_or((rest, ""));
        let (host, port) = host_and_port(authority).unwrap_or((authority, DEFAULT_PORT));
        let is_ipv6 = host.starts_with('[') && host.ends_with(']');
        if host.is_empty() || host.contains([',', '%']) || (host.contains(':') && !is_ipv6) {
            return Err("it needs one HOST or HOST:PORT; lists of hosts and Unix sockets are not supported".to_owned());
        }
        let mut url = Self {
            host: host.to_owned(),
            port,
            user: decode(user)?,
            database: decode(database)?,
            ssl_mode: None,
            requires_channel_binding: false,
            application_name: "millrace".to_owned(),
            options: String::new(),
            schemas: Vec::new(),
            is_read_only: false,
        };
        url.set_all(query, is_jdbc)?;
        if url.user.is_empty() {
            return Err("the user is missing; expected postgres://USER@HOST:PORT/DATABASE".to_owned());
        }
        if url.database.is_empty() {
            url.database.clone_from(&url.user);
        }
        Ok(url)
    }

    fn set_all(&mut self, query: &str, is_jdbc: bool) -> Result<(), String> {
        // `ssl=true` verifies the server in JDBC, but not in libpq.
        let mut verifies = is_jdbc;
        let mut needs_tls = false;
        let mut trusts_system = false;
        for parameter in query.split('&').filter(|parameter| !parameter.is_empty()) {
            let (name, value) = parameter.split_once('=').unwrap_or((parameter, ""));
            match (name, value) {
                // After a mistyped separator, the password would be stored as part of another value.
                _ if value.to_ascii_lowercase().contains("password=") => return Err(NO_PASSWORD.to_owned()),
                // JDBC's driver reads a plus as a space, which only this form relies on.
                ("options", _) if is_jdbc && value.starts_with("-c+") => {
                    self.options = decode(&value.replace('+', " "))?
                }
                ("ssl", "true" | "") => needs_tls = true,
                ("sslfactory", "org.postgresql.ssl.NonValidatingFactory") => verifies = false,
                ("sslrootcert", "system") => trusts_system = true,
                _ if self.set(name, decode(value)?)? => {}
                // The name may be the rest of a password that contains a question mark.
                _ if query.contains('@') => return Err("it has an unsupported parameter".to_owned()),
                _ => return Err(format!("the parameter \"{name}\" or its value is not supported; remove it")),
            }
        }

        // As in libpq, naming the certificates to trust must not end in a connection that ignores them.
        if trusts_system && *self.ssl_mode.get_or_insert(SslMode::VerifyFull) != SslMode::VerifyFull {
            return Err("sslrootcert=system needs sslmode=verify-full".to_owned());
        }
        if needs_tls && self.ssl_mode.is_none() {
            self.ssl_mode = Some(if verifies { SslMode::VerifyFull } else { SslMode::Require });
        }
        Ok(())
    }

    /// Returns whether the parameter is supported.
    fn set(&mut self, name: &str, value: String) -> Result<bool, String> {
        match (name, value.as_str()) {
            ("user", _) => self.user = value,
            ("dbname", _) => self.database = value,
            ("application_name" | "ApplicationName", _) => self.application_name = value,
            ("options", _) => self.options = value,
            ("currentSchema" | "search_path", _) => self.schemas = schema_names(&value),
            ("schema", _) => self.schemas = vec![value],
            ("readOnly", "true" | "false") => self.is_read_only = value == "true",
            ("sslmode", "disable") => self.ssl_mode = Some(SslMode::Disable),
            ("sslmode", "allow" | "prefer") => self.ssl_mode = Some(SslMode::Prefer),
            ("sslmode", "require") => self.ssl_mode = Some(SslMode::Require),
            ("sslmode", "verify-ca") => self.ssl_mode = Some(SslMode::VerifyCa),
            ("sslmode", "verify-full") => self.ssl_mode = Some(SslMode::VerifyFull),
            ("sslmode", _) => {
                return Err("sslmode must be disable, prefer, require, verify-ca or verify-full".to_owned());
            }
            ("channel_binding" | "channelBinding", "disable" | "prefer" | "require") => {
                self.requires_channel_binding = value == "require"
            }
            ("password", _) => return Err(NO_PASSWORD.to_owned()),
            ("sslrootcert" | "sslcert" | "sslkey" | "sslpassword", _) => {
                return Err(format!("set the option \"tls\" in place of {name}"));
            }
            ("ssl" | "useSSL", "false")
            | ("gssencmode" | "gssEncMode", "disable" | "allow" | "prefer")
            | ("sslfactory", "org.postgresql.ssl.DefaultJavaSSLFactory" | "org.postgresql.ssl.LibPQFactory") => {}
            _ => return Ok(IGNORED.split(' ').any(|ignored| ignored == name)),
        }
        Ok(true)
    }

    /// Returns the host as the resolver and TLS take it.
    pub fn bare_host(&self) -> &str {
        self.host.trim_start_matches('[').trim_end_matches(']')
    }
}

/// Splits a `search_path` as the server does: a name keeps its case and its commas only within double quotes.
fn schema_names(path: &str) -> Vec<String> {
    let mut is_quoted = false;
    let is_separator = |letter: char| {
        if letter == '"' {
            is_quoted = !is_quoted;
        }
        letter == ',' && !is_quoted
    };
    let exact = |name: &str| match name.strip_prefix('"').and_then(|rest| rest.strip_suffix('"')) {
        Some(quoted) => quoted.replace("\"\"", "\""),
        None => name.to_ascii_lowercase(),
    };
    path.split(is_separator).map(str::trim).filter(|name| !name.is_empty()).map(exact).collect()
}

fn decode(text: &str) -> Result<String, String> {
    let decoded = percent_decode_str(text).decode_utf8().ok().filter(|decoded| !decoded.contains('\0'));
    decoded.map(String::from).ok_or_else(|| "it contains invalid percent-encoding".to_owned())
}

impl fmt::Display for Url {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "postgres://{}:{}/{}", self.host, self.port, self.database)
    }
}

impl<'de> Deserialize<'de> for Url {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Self::parse(&String::deserialize(deserializer)?).map_err(de::Error::custom)
    }
}

millrace_connector_api::describe_option!(Url, "`postgres://USER@HOST:PORT/DATABASE`");

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn the_forms_of_libpq_and_jdbc_are_read() {
        for (text, expected) in [
            ("postgres://ann@db", ("db", 5432, "ann", "ann")),
            ("postgresql://ann%40corp@[::1]:6000/my%20shop?sslmode=require", ("::1", 6000, "ann@corp", "my shop")),
            ("postgres://ann@[::1]/shop", ("::1", 5432, "ann", "shop")),
            ("jdbc:postgresql://db:1/shop?user=ann", ("db", 1, "ann", "shop")),
        ] {
            let url = Url::parse(text).unwrap();
            assert_eq!((url.bare_host(), url.port, &*url.user, &*url.database), expected);
        }
    }

    fn jdbc(parameters: &str) -> Result<Url, String> {
        Url::parse(&format!("jdbc:postgresql://db/shop?user=ann&{parameters}"))
    }

    #[test]
    fn tuning_parameters_are_ignored_and_schemas_are_kept() {
        assert_eq!(jdbc("stringtype=unspecified&reWriteBatchedInserts=true&connect_timeout=5"), jdbc(""));
        assert_eq!(jdbc("currentSchema=Reports,%20%22A,b%22").unwrap().schemas, ["reports", "A,b"]);
        assert_eq!(jdbc("options=-c+work_mem%3D1GB").unwrap().options, "-c work_mem=1GB");
        assert!(jdbc("currentschema=a").unwrap_err().contains("currentschema"));
    }

    #[test]
    fn a_parameter_that_protects_the_connection_is_never_ignored() {
        for (parameters, mode) in [
            ("ssl=true", SslMode::VerifyFull),
            ("sslmode=require&ssl=true", SslMode::Require),
            ("ssl=true&sslfactory=org.postgresql.ssl.NonValidatingFactory", SslMode::Require),
            ("sslrootcert=system", SslMode::VerifyFull),
        ] {
            assert_eq!(jdbc(parameters).unwrap().ssl_mode, Some(mode), "{parameters}");
        }
        assert!(jdbc("sslrootcert=system&sslmode=prefer").is_err());
        for parameters in ["gssencmode=require", "sslcrl=a", "require_auth=scram-sha-256", "sslfactory=Own", "host=b"] {
            assert!(jdbc(parameters).is_err(), "{parameters}");
        }
    }

    #[test]
    fn errors_do_not_repeat_a_password() {
        for text in [
            "postgres://ann:sesame@db/shop",
            "postgres://ann:ses/ame@db/shop",
            "postgres://ann:?sesame@db/shop",
            "postgres://ann:1?sesame@db/shop",
            "postgres://ann@db/shop?password=sesame",
            "postgres://ann@db/shop?connect_timeout=5;password=sesame",
            "host=db password=sesame",
        ] {
            assert!(!Url::parse(text).unwrap_err().contains("sesame"), "{text}");
        }
    }
}
