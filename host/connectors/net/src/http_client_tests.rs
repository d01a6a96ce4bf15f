//! Certificates and headers, against a server in this process.

use std::sync::Arc;

use millrace_connector_api::FileRoots;
use millrace_test_http::{Server, response};
use rcgen::{BasicConstraints, CertificateParams, IsCa, Issuer, KeyPair};
use rustls::pki_types::PrivateKeyDer;
use rustls::server::WebPkiClientVerifier;
use rustls::{RootCertStore, ServerConfig};
use serde_json::{Value, json};

use super::*;

/// A certificate with its key.
struct Party {
    params: CertificateParams,
    certificate: rcgen::Certificate,
    key: KeyPair,
}

impl Party {
    /// Without an issuer, the certificate is a self-signed authority.
    fn new(name: &str, issuer: Option<&Party>, last_year: i32) -> Self {
        let mut params = CertificateParams::new([name.to_owned()]).unwrap();
        params.distinguished_name.push(rcgen::DnType::CommonName, name);
        params.not_after = rcgen::date_time_ymd(last_year, 1, 1);
        let key = KeyPair::generate().unwrap();
        let certificate = match issuer {
            Some(issuer) => params.signed_by(&key, &Issuer::from_params(&issuer.params, &issuer.key)),
            None => {
                params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
                params.self_signed(&key)
            }
        };
        Self { params, certificate: certificate.unwrap(), key }
    }

    /// Serves HTTPS with this certificate. With `clients`, it requires a client certificate from that authority.
    async fn serve(&self, clients: Option<&Party>) -> Server {
        let provider = Arc::new(rustls::crypto::ring::default_provider());
        let builder =
            ServerConfig::builder_with_provider(provider.clone()).with_safe_default_protocol_versions().unwrap();
        let builder = match clients {
            None => builder.with_no_client_auth(),
            Some(authority) => {
                let mut roots = RootCertStore::empty();
                roots.add(authority.certificate.der().clone()).unwrap();
                let verifier = WebPkiClientVerifier::builder_with_provider(roots.into(), provider).build().unwrap();
                builder.with_client_cert_verifier(verifier)
            }
        };
        let key = PrivateKeyDer::Pkcs8(self.key.serialize_der().into());
        let config = builder.with_single_cert(vec![self.certificate.der().clone()], key).unwrap();
        Server::start(Some(config), |_| response("200 OK", "hello").into()).await
    }
}

async fn get(client: &HttpClient, server: &Server) -> Result<Response<Bytes>, String> {
    let request = Request::get(&server.origin).body(Bytes::new());
    client.send_within(request, Duration::from_secs(60)).await.map_err(|error| error.to_string())
}

fn client(policy: &AccessPolicy, headers: Value, tls: Value) -> HttpClient {
    HttpClient::new(policy, serde_json::from_value(headers).unwrap(), serde_json::from_value(tls).unwrap(), 100)
}

#[tokio::test]
async fn a_server_needs_a_current_certificate_for_its_name_from_a_trusted_authority() {
    let authority = Party::new("authority", None, 3000);
    let stranger = Party::new("stranger", None, 3000);
    let right = Party::new("127.0.0.1", Some(&authority), 3000);
    let misnamed = Party::new("other.test", Some(&authority), 3000);
    let expired = Party::new("127.0.0.1", Some(&authority), 2001);
    let own = Party::new("127.0.0.1", None, 3000);
    let own_expired = Party::new("127.0.0.1", None, 2001);
    for (party, trusted, any_name, refusal) in [
        (&right, Some(&authority), false, None),
        (&right, None, true, Some("UnknownIssuer")),
        (&right, Some(&stranger), true, Some("UnknownIssuer")),
        (&misnamed, Some(&authority), false, Some("not valid for name")),
        (&misnamed, Some(&authority), true, None),
        (&expired, Some(&authority), true, Some("expired")),
        (&own, Some(&own), false, None),
        (&own, Some(&stranger), false, Some("invalid peer certificate")),
        (&own_expired, Some(&own_expired), false, Some("expired")),
    ] {
        let server = party.serve(None).await;
        let tls = json!({ "authorities": trusted.map(|party| party.certificate.pem()), "accept-any-name": any_name });
        match (get(&client(&server.policy(), json!({}), tls), &server).await, refusal) {
            (Ok(response), None) => assert_eq!(response.body(), "hello"),
            (Err(error), Some(refusal)) => assert!(error.contains(refusal), "{refusal}: {error}"),
            (found, _) => panic!("expected {refusal:?}, found {found:?}"),
        }
    }
}

#[tokio::test]
async fn a_client_certificate_comes_from_secrets_or_allowed_files_and_may_be_renewed() {
    let authority = Party::new("authority", None, 3000);
    let server = Party::new("127.0.0.1", Some(&authority), 3000).serve(Some(&authority)).await;
    let install = |party: Party| {
        server.set_secret("crt", &party.certificate.pem());
        server.set_secret("key", &party.key.serialize_pem());
    };
    let folder = tempfile::tempdir().unwrap();
    let path = folder.path().join("ca.pem");
    std::fs::write(&path, authority.certificate.pem()).unwrap();
    let tls = json!({ "authorities": path, "certificate": { "secret": "crt" }, "key": "${secret:key}" });
    install(Party::new("client", Some(&authority), 2001));
    let error = get(&client(&server.policy(), json!({}), tls.clone()), &server).await.unwrap_err();
    assert!(error.contains("outside the directories"), "{error}");

    let policy = AccessPolicy { files: FileRoots::only([folder.path()]).unwrap(), ..server.policy() };
    let client = client(&policy, json!({}), tls);
    get(&client, &server).await.unwrap_err();
    install(Party::new("client", Some(&authority), 3000));
    tokio::time::pause();
    tokio::time::advance(SECRETS_CACHED_FOR).await;
    tokio::time::resume();
    assert_eq!(get(&client, &server).await.unwrap().body(), "hello");

    let error = serde_json::from_value::<TlsOptions>(json!({ "key": authority.key.serialize_pem() })).unwrap_err();
    assert!(error.to_string().contains("must not be written inline"), "{error}");
}

#[tokio::test]
async fn a_refused_secret_is_read_again() {
    let respond = |request: &str| {
        response(if request.contains("authorization: Bearer new\r\n") { "200 OK" } else { "401 Unauthorized" }, "")
            .into()
    };
    let server = Server::start(None, respond).await;
    server.set_secret("token", "old\n");
    let client = client(&server.policy(), json!({ "Authorization": "Bearer ${secret:token}", "X-A": "b" }), json!({}));
    assert_eq!(get(&client, &server).await.unwrap().status(), 401);
    server.set_secret("token", "new\n");
    assert_eq!(get(&client, &server).await.unwrap().status(), 200);
    assert!(server.requests().iter().all(|request| request.contains("x-a: b\r\n")));

    server.set_secret("token", "hunter2\r\nhost: other");
    let error = client.check().await.unwrap_err().to_string();
    assert!(error.contains("line break") && !error.contains("hunter2"), "{error}");
}

#[test]
fn headers_cannot_show_a_secret_or_change_the_target() {
    for (headers, reason) in [
        (json!({ "Authorization": "Bearer hunter2" }), "Bearer ${secret:NAME}"),
        (json!({ "X-API-Key": "hunter2" }), "must not be written inline"),
        (json!({ "Authorization: hunter2": "" }), "name"),
        (json!({ "Host": "other" }), "cannot be set"),
        (json!({ "Proxy-Authorization": { "secret": "a" } }), "cannot be set"),
        (json!({ "a": "b\nc" }), "line break"),
    ] {
        let error = serde_json::from_value::<Headers>(headers).unwrap_err().to_string();
        assert!(error.contains(reason) && !error.contains("hunter2"), "{error}");
    }
}
