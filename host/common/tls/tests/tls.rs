//! Tests both sides of a handshake, with certificates like those from `millrace certs`.
#![allow(clippy::unwrap_used, reason = "tests")]

use std::net::SocketAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use millrace_tls::{CertificateFiles, Incoming, PeerTls, RestTls, Stream};
use rcgen::{BasicConstraints, CertificateParams, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio_rustls::TlsConnector;
use tokio_rustls::rustls::pki_types::ServerName;

/// A certificate authority and its own certificate in PEM.
struct Authority(Issuer<'static, KeyPair>, String);

impl Authority {
    fn new() -> Self {
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        let key = KeyPair::generate().unwrap();
        let certificate = params.self_signed(&key).unwrap();
        Self(Issuer::new(params, key), certificate.pem())
    }

    fn issue(&self, folder: &Path) -> CertificateFiles {
        self.issue_for("127.0.0.1", folder)
    }

    fn issue_for(&self, name: &str, folder: &Path) -> CertificateFiles {
        let mut params = CertificateParams::new([name.to_owned()]).unwrap();
        params.extended_key_usages = vec![ExtendedKeyUsagePurpose::ClientAuth, ExtendedKeyUsagePurpose::ServerAuth];
        let key = KeyPair::generate().unwrap();
        let certificate = params.signed_by(&key, &self.0).unwrap();
        std::fs::write(folder.join("tls.crt"), certificate.pem()).unwrap();
        std::fs::write(folder.join("tls.key"), key.serialize_pem()).unwrap();
        std::fs::write(folder.join("ca.crt"), &self.1).unwrap();
        CertificateFiles { keystore: folder.to_owned(), truststore: None }
    }
}

async fn listen(tls: &PeerTls) -> (String, Incoming) {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    (address, Incoming::new(listener, tls.acceptor()))
}

/// Sends a text and returns the echo.
async fn echo(mut client: Stream, incoming: &mut Incoming) -> std::io::Result<String> {
    let serve = async {
        let (mut server, _) = incoming.next().await;
        let mut text = [0; 5];
        server.read_exact(&mut text).await?;
        server.write_all(&text).await?;
        server.flush().await
    };
    let ask = async {
        client.write_all(b"hello").await?;
        client.flush().await?;
        let mut text = [0; 5];
        client.read_exact(&mut text).await?;
        Ok(String::from_utf8_lossy(&text).into_owned())
    };
    tokio::select! {
        answer = async { tokio::join!(serve, ask).1 } => answer,
        () = tokio::time::sleep(Duration::from_secs(20)) => Err(std::io::ErrorKind::TimedOut.into()),
    }
}

#[tokio::test]
async fn processes_of_one_authority_find_each_other_and_no_one_else_does() {
    let folders = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let own = PeerTls::mutual(Authority::new().issue(folders[0].path())).unwrap();
    let foreign = PeerTls::mutual(Authority::new().issue(folders[1].path())).unwrap();
    let (address, mut incoming) = listen(&own).await;

    assert_eq!(echo(own.connect(&address).await.unwrap(), &mut incoming).await.unwrap(), "hello");
    let error = foreign.connect(&address).await.unwrap_err().to_string();
    assert!(error.contains("another authority"), "{error}");
    // A client without TLS gets no answer.
    let mut plain = PeerTls::default().connect(&address).await.unwrap();
    plain.write_all(b"hello").await.unwrap();
    assert_eq!(plain.read(&mut [0; 8]).await.unwrap_or(0), 0);

    // The server refuses a client that trusts this CA but has no certificate issued by it.
    let files =
        CertificateFiles { keystore: folders[1].path().into(), truststore: Some(folders[0].path().join("ca.crt")) };
    let mut believer = PeerTls::mutual(files).unwrap().connect(&address).await.unwrap();
    believer.write_all(b"hello").await.unwrap();
    assert!(believer.read_exact(&mut [0; 5]).await.is_err());
}

#[tokio::test]
async fn certificates_are_replaced_without_a_restart() {
    let folder = tempfile::tempdir().unwrap();
    let server = PeerTls::mutual(Authority::new().issue(folder.path())).unwrap();
    let (address, mut incoming) = listen(&server).await;
    let next = tempfile::tempdir().unwrap();
    let authority = Authority::new();
    let client = PeerTls::mutual(authority.issue(next.path())).unwrap();
    assert!(client.connect(&address).await.is_err());

    // A broken file changes nothing.
    let files = authority.issue(folder.path());
    std::fs::write(folder.path().join("tls.key"), "no key").unwrap();
    tokio::time::sleep(Duration::from_millis(1100)).await;
    assert!(client.connect(&address).await.is_err());
    std::fs::copy(next.path().join("tls.crt"), files.keystore.join("tls.crt")).unwrap();
    std::fs::copy(next.path().join("tls.key"), files.keystore.join("tls.key")).unwrap();
    let mut connected = client.connect(&address).await;
    for _ in 0..100 {
        if connected.is_ok() {
            break;
        }
        tokio::time::sleep(Duration::from_millis(100)).await;
        connected = client.connect(&address).await;
    }
    assert_eq!(echo(connected.unwrap(), &mut incoming).await.unwrap(), "hello");
}

/// Connects to another member's REST server by one of its names.
async fn reach(member: &RestTls, address: SocketAddr, name: &str) -> std::io::Result<()> {
    let connector = TlsConnector::from(Arc::new(member.client().unwrap()));
    let name = ServerName::try_from(name.to_owned()).unwrap();
    connector.connect(name, TcpStream::connect(address).await?).await.map(drop)
}

#[tokio::test]
async fn members_believe_the_authority_that_their_files_name_now() {
    let folders = [(); 2].map(|()| tempfile::tempdir().unwrap());
    let server = RestTls::open(Authority::new().issue(folders[0].path())).unwrap();
    let member = RestTls::open(Authority::new().issue(folders[1].path())).unwrap();
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let _incoming = Incoming::new(listener, server.acceptor());
    assert!(reach(&member, address, "127.0.0.1").await.is_err());
    std::fs::copy(folders[0].path().join("ca.crt"), folders[1].path().join("ca.crt")).unwrap();
    let believed = async {
        while reach(&member, address, "127.0.0.1").await.is_err() {
            tokio::time::sleep(Duration::from_millis(100)).await;
        }
    };
    tokio::time::timeout(Duration::from_secs(20), believed).await.unwrap();
}

#[tokio::test]
async fn members_accept_the_clusters_name_at_any_address_but_not_other_services_of_the_authority() {
    let authority = Authority::new();
    let folder = tempfile::tempdir().unwrap();
    // A public authority's secret has the issuer in `tls.crt`, and no `ca.crt`.
    for is_public in [false, true] {
        let open = |name: &str| {
            let keystore = tempfile::tempdir_in(folder.path()).unwrap().keep();
            let files = authority.issue_for(name, &keystore);
            if is_public {
                let own = std::fs::read_to_string(keystore.join("tls.crt")).unwrap();
                std::fs::write(keystore.join("tls.crt"), own + &authority.1).unwrap();
                std::fs::remove_file(keystore.join("ca.crt")).unwrap();
            }
            RestTls::open(files).unwrap()
        };
        let member = open("millrace.example");
        assert!(member.knows_members());
        for (name, is_member) in [("millrace.example", true), ("jm-0.pods", true), ("shop.example", false)] {
            let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
            let address = listener.local_addr().unwrap();
            let _incoming = Incoming::new(listener, open(name).acceptor());
            assert_eq!(reach(&member, address, "jm-0.pods").await.is_ok(), is_member, "{name}");
        }
    }
}

#[tokio::test]
async fn a_client_without_tls_is_told_so() {
    let folder = tempfile::tempdir().unwrap();
    let tls = RestTls::open(Authority::new().issue(folder.path())).unwrap();
    assert!(tls.knows_members() && tls.client().is_ok());
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
    let _incoming = Incoming::new(listener, tls.acceptor());
    client.write_all(b"GET / HTTP/1.1\r\n\r\n").await.unwrap();
    let mut answer = [0; 512];
    let length = client.read(&mut answer).await.unwrap();
    let text = String::from_utf8_lossy(&answer[..length]);
    let (head, body) = text.split_once("\r\n\r\n").unwrap();
    assert!(head.starts_with("HTTP/1.1 400") && head.contains(&format!("content-length: {}", body.len())), "{text}");
    assert!(body.contains("https://"), "{text}");
}

#[test]
fn what_is_wrong_with_a_file_is_said() {
    let folder = tempfile::tempdir().unwrap();
    let files = Authority::new().issue(folder.path());
    let error = |files: &CertificateFiles| PeerTls::mutual(files.clone()).unwrap_err().to_string();
    std::fs::remove_file(folder.path().join("ca.crt")).unwrap();
    assert!(error(&files).contains("security.ssl.internal.truststore"), "{}", error(&files));
    std::fs::write(folder.path().join("tls.crt"), "nothing").unwrap();
    assert!(error(&files).contains("no certificate"), "{}", error(&files));
    std::fs::remove_file(folder.path().join("tls.key")).unwrap();
    assert!(error(&files).contains("tls.key"), "{}", error(&files));
}
