//! Passwords, TLS and grants.

use anyhow::Result;
use millrace_connector_api::{AccessPolicy, Endpoints, Secrets};
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
use serde_json::{Value, json};

use super::drivers::{error, server, source};

const RULES: &str = "\
    host all test 127.0.0.1/32 trust\n\
    hostssl all scram 127.0.0.1/32 scram-sha-256\n\
    host all older 127.0.0.1/32 md5\n\
    hostssl all certified 127.0.0.1/32 cert\n";

fn authority(name: &str) -> Result<CertifiedIssuer<'static, KeyPair>> {
    let mut parameters = CertificateParams::default();
    parameters.distinguished_name.push(DnType::CommonName, name);
    parameters.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    Ok(CertifiedIssuer::self_signed(parameters, KeyPair::generate()?)?)
}

fn certificate(name: &str, authority: &CertifiedIssuer<'_, KeyPair>) -> Result<(String, String)> {
    let (key, mut parameters) = (KeyPair::generate()?, CertificateParams::new([name.to_owned()])?);
    parameters.distinguished_name.push(DnType::CommonName, name);
    Ok((parameters.signed_by(&key, authority)?.pem(), key.serialize_pem()))
}

#[tokio::test]
async fn users_log_in_as_with_libpq() -> Result<()> {
    let create = "CREATE TABLE t (k int PRIMARY KEY); CREATE USER scram SUPERUSER PASSWORD 'sésame'; CREATE USER certified SUPERUSER;
                  SET password_encryption = md5; CREATE USER older SUPERUSER PASSWORD 'sésame'";
    let (mut server, _) = server(&[], create)?;
    let (trusted, other, secrets) = (authority("trusted")?, authority("other")?, tempfile::tempdir()?);
    let ((chain, key), (client_chain, client_key)) =
        (certificate("localhost", &trusted)?, certificate("certified", &trusted)?);
    let settings = "ssl = on\nssl_ca_file = 'ca.crt'";
    for (name, contents) in [
        ("server.crt", &*chain),
        ("server.key", &key),
        ("ca.crt", &trusted.pem()),
        ("pg_hba.conf", RULES),
        ("postgresql.auto.conf", settings),
    ] {
        server.write(name, contents)?;
    }
    for (name, contents) in [("right", "sésame\n"), ("wrong", "sesame"), ("key", &client_key)] {
        std::fs::write(secrets.path().join(name), contents)?;
    }
    server.shut_down()?;
    server.start_again()?;

    let policy =
        AccessPolicy { secrets: Secrets::new(Some(secrets.path().to_owned())), ..AccessPolicy::unrestricted() };
    let (trusts, distrusts) = (json!({ "authorities": trusted.pem() }), json!({ "authorities": other.pem() }));
    let identity = json!({ "certificate": client_chain, "key": { "secret": "key" } });
    let none = &Value::Null;
    for (user, host, query, password, tls, expected) in [
        ("scram", "127.0.0.1", "", Some("right"), none, ""),
        ("scram", "127.0.0.1", "sslmode=require&channel_binding=require", Some("right"), none, ""),
        ("scram", "localhost", "", Some("right"), &trusts, ""),
        ("scram", "127.0.0.1", "sslmode=verify-ca", Some("right"), &trusts, ""),
        ("older", "127.0.0.1", "sslmode=disable", Some("right"), none, ""),
        ("certified", "127.0.0.1", "", None, &identity, ""),
        ("scram", "127.0.0.1", "", Some("wrong"), none, "28P01"),
        ("scram", "127.0.0.1", "", None, none, "asks for a password"),
        ("scram", "127.0.0.1", "sslmode=disable", Some("right"), none, "28000"),
        ("scram", "127.0.0.1", "", Some("right"), &trusts, "TLS handshake failed"),
        ("scram", "localhost", "sslmode=require", Some("right"), &distrusts, "TLS handshake failed"),
        ("scram", "localhost", "sslmode=verify-full", Some("right"), none, "TLS handshake failed"),
        ("older", "127.0.0.1", "channel_binding=require", Some("right"), none, "does not offer channel binding"),
    ] {
        let url = format!("postgres://{user}@{host}:{}/postgres?{query}", server.port());
        let options = json!({ "url": url, "tables": ["t"], "password": password.map(|name| json!({ "secret": name })), "tls": tls });
        let outcome = source(&options)?.probe(&policy).await.err().map(|error| error.to_string()).unwrap_or_default();
        assert!(outcome.contains(expected) && outcome.is_empty() == expected.is_empty(), "{url}: {outcome}");
    }
    let ungranted = AccessPolicy { endpoints: Endpoints::none().naming(["postgres://127.0.0.1:1"])?, ..policy };
    let probed = source(&json!({ "url": server.url("postgres"), "tables": ["t"] }))?.probe(&ungranted).await;
    assert!(error(probed).contains("is not allowed"));
    Ok(())
}
