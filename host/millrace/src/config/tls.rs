//! The options for certificates: Flink's `security.ssl.*`, with PEM files in place of Java's stores.

use std::path::PathBuf;

use anyhow::{Result, ensure};
use millrace_tls::{CertificateFiles, PeerTls, RestTls};
use millrace_types::Setting;

use super::{Configuration, checks};

/// The options for one use of certificates.
struct Keys {
    enabled: &'static str,
    keystore: &'static str,
    truststore: &'static str,
}

const REST: Keys = Keys {
    enabled: "security.ssl.rest.enabled",
    keystore: "security.ssl.rest.keystore",
    truststore: "security.ssl.rest.truststore",
};
const INTERNAL: Keys = Keys {
    enabled: "security.ssl.internal.enabled",
    keystore: "security.ssl.internal.keystore",
    truststore: "security.ssl.internal.truststore",
};

/// The options that name private keys.
pub(super) const KEYSTORES: [&str; 2] = [REST.keystore, INTERNAL.keystore];

pub(super) const OPTIONS: &[Setting<()>] = &[
    Setting::new(REST.enabled, "false", "whether the REST API and the dashboard are served over HTTPS", checks::FLAG),
    Setting::new(
        REST.keystore,
        "",
        "REST certificate: a directory with tls.crt and tls.key, or a PEM file with both; `millrace certs` creates \
         them",
        checks::TEXT,
    ),
    Setting::new(
        REST.truststore,
        "",
        "CA certificate (PEM) that JobManagers use to verify each other's REST API; defaults to ca.crt in the keystore",
        checks::TEXT,
    ),
    Setting::new(
        INTERNAL.enabled,
        "false",
        "whether JobManagers and TaskManagers communicate over mutual TLS; must be the same in all processes",
        checks::FLAG,
    ),
    Setting::new(
        INTERNAL.keystore,
        "",
        "certificate for internal connections, in the same form as the REST certificate",
        checks::TEXT,
    ),
    Setting::new(
        INTERNAL.truststore,
        "",
        "CA certificate (PEM) dedicated to this cluster's internal connections; defaults to ca.crt in the keystore",
        checks::TEXT,
    ),
];

impl Configuration {
    fn certificates(&self, keys: &Keys) -> Result<Option<CertificateFiles>> {
        if self.flag(keys.enabled)? != Some(true) {
            return Ok(None);
        }
        let stated = |key| Some(self.text(key)).filter(|path| !path.is_empty()).map(PathBuf::from);
        let keystore = stated(keys.keystore);
        ensure!(
            keystore.is_some(),
            "{} needs {}: create certificates with `millrace certs DIR`",
            keys.enabled,
            keys.keystore
        );
        Ok(keystore.map(|keystore| CertificateFiles { keystore, truststore: stated(keys.truststore) }))
    }

    /// Returns the TLS settings for connections within the cluster.
    pub(crate) fn peer_tls(&self) -> Result<PeerTls> {
        Ok(match self.certificates(&INTERNAL)? {
            Some(files) => PeerTls::mutual(files)?,
            None => PeerTls::default(),
        })
    }

    /// Returns the TLS settings of the REST API.
    pub(crate) fn rest_tls(&self) -> Result<RestTls> {
        Ok(self.certificates(&REST)?.map(RestTls::open).transpose()?.unwrap_or_default())
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn enabling_tls_requires_certificates() {
        let load = |define: &[&str]| {
            let define: Vec<String> = define.iter().map(|text| (*text).to_owned()).collect();
            Configuration::load(None, &define).unwrap()
        };
        assert!(!load(&["security.ssl.rest.keystore=/nowhere"]).rest_tls().unwrap().is_enabled());
        let error = load(&["security.ssl.rest.enabled=true"]).rest_tls().unwrap_err().to_string();
        assert!(error.contains("security.ssl.rest.keystore") && error.contains("millrace certs"), "{error}");
        let absent = ["security.ssl.internal.enabled=true", "security.ssl.internal.keystore=/nowhere"];
        let error = load(&absent).peer_tls().unwrap_err().to_string();
        assert!(error.contains("/nowhere"), "{error}");
    }
}
