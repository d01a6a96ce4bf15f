//! `millrace certs`: creates the certificate authorities of a cluster, and certificates signed by them.
//!
//! Invariants:
//! - The REST API and the processes have separate authorities: a certificate for one is not accepted by the other.
//! - An existing authority is kept, and so are the names of an existing certificate.

use std::fs::OpenOptions;
use std::io::Write;
use std::os::unix::fs::OpenOptionsExt;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, Result};
use millrace_tls::CertificateFacts;
use rcgen::{
    BasicConstraints, CertificateParams, DnType, ExtendedKeyUsagePurpose, IsCa, Issuer, KeyPair, KeyUsagePurpose,
    date_time_ymd,
};

use crate::cli::Certs;
use crate::progress::println_stdout;

/// Only its owner can read a private key.
const KEY_MODE: u32 = 0o600;

/// Certificates are public, and the clients of other users need the authority's.
const CERTIFICATE_MODE: u32 = 0o666;

/// How long a certificate authority is valid.
const AUTHORITY_DAYS: u32 = 3650;

/// Certificates are backdated by one day to allow for clock skew.
const DAY: Duration = Duration::from_secs(24 * 60 * 60);

/// Names of a cluster for clients on the same machine.
const LOOPBACK: [&str; 3] = ["localhost", "127.0.0.1", "::1"];

pub(crate) fn run(options: &Certs) -> Result<()> {
    let machine = rustix::system::uname().nodename().to_string_lossy().into_owned();
    let mut hosts = earlier_names(&options.folder.join("rest/tls.crt"))?;
    for name in options.host.iter().cloned().chain(LOOPBACK.map(str::to_owned)).chain([machine]) {
        if !name.is_empty() && !hosts.contains(&name) {
            hosts.push(name);
        }
    }
    issue(options, "rest", &hosts, vec![ExtendedKeyUsagePurpose::ServerAuth])?;
    issue_internal(options)?;
    println_stdout(&format!(
        "Certificates are in {0}/rest and {0}/internal, valid for {1} days. Keep {0}/authorities private: it holds \
         the CA keys.",
        options.folder.display(),
        options.days
    ));
    println_stdout(&format!("The REST certificate is valid for {}.", hosts.join(", ")));
    Ok(())
}

/// Writes the certificate with which the processes of a cluster recognise each other.
pub(super) fn issue_internal(options: &Certs) -> Result<()> {
    let both = vec![ExtendedKeyUsagePurpose::ServerAuth, ExtendedKeyUsagePurpose::ClientAuth];
    issue(options, "internal", &["millrace.internal".to_owned()], both)
}

/// Returns the names of the certificate that is renewed, if there is one.
fn earlier_names(certificate: &Path) -> Result<Vec<String>> {
    if !certificate.exists() {
        return Ok(Vec::new());
    }
    let remedy = "cannot read the host names in the existing certificate: delete the certificate, and pass each name \
                  with --host";
    Ok(CertificateFacts::of_file(certificate).context(remedy)?.names)
}

/// Writes a certificate for one use, and creates its authority if there is none.
fn issue(options: &Certs, usage: &str, names: &[String], purposes: Vec<ExtendedKeyUsagePurpose>) -> Result<()> {
    let authorities = options.folder.join("authorities");
    let folder = options.folder.join(usage);
    for folder in [&authorities, &folder] {
        std::fs::create_dir_all(folder).with_context(|| format!("cannot create the directory {}", folder.display()))?;
    }
    let key_path = authorities.join(format!("{usage}.key"));
    let certificate_path = authorities.join(format!("{usage}.crt"));
    let mut authority = params(&[], &format!("Millrace {usage} authority"), AUTHORITY_DAYS)?;
    authority.is_ca = IsCa::Ca(BasicConstraints::Constrained(0));
    authority.key_usages = vec![KeyUsagePurpose::KeyCertSign];
    let key = if key_path.exists() {
        let pem = std::fs::read_to_string(&key_path).with_context(|| format!("cannot read {}", key_path.display()))?;
        KeyPair::from_pem(&pem).with_context(|| format!("{} has no private key", key_path.display()))?
    } else {
        let key = KeyPair::generate()?;
        write(&certificate_path, &authority.self_signed(&key)?.pem(), CERTIFICATE_MODE)?;
        write(&key_path, &key.serialize_pem(), KEY_MODE)?;
        key
    };
    let issuer = Issuer::new(authority, key);
    let mut certificate = params(names, &format!("Millrace {usage}"), options.days)?;
    certificate.extended_key_usages = purposes;
    certificate.use_authority_key_identifier_extension = true;
    let key = KeyPair::generate()?;
    let signed = certificate.signed_by(&key, &issuer)?;
    // Write the key first. A process that reads between the two writes sees a mismatch and reads both files again.
    write(&folder.join("tls.key"), &key.serialize_pem(), KEY_MODE)?;
    write(&folder.join("tls.crt"), &signed.pem(), CERTIFICATE_MODE)?;
    // A copy would keep the mode of the authority's file, which earlier releases made private.
    let trusted = std::fs::read_to_string(&certificate_path)
        .with_context(|| format!("cannot read {}", certificate_path.display()))?;
    write(&folder.join("ca.crt"), &trusted, CERTIFICATE_MODE)
}

fn params(names: &[String], name: &str, days: u32) -> Result<CertificateParams> {
    let mut params = CertificateParams::new(names.to_vec()).context("--host needs a host name")?;
    let now = date_time_ymd(1970, 1, 1) + Duration::from_millis(millrace_jobmanager::now().0);
    params.not_before = now - DAY;
    params.not_after = now + DAY * days;
    params.distinguished_name.push(DnType::CommonName, name);
    Ok(params)
}

/// Atomically writes a file with this mode, less the umask.
fn write(path: &Path, text: &str, mode: u32) -> Result<()> {
    let new = path.with_extension(format!("{}.new", std::process::id()));
    let write = || {
        let mut file = OpenOptions::new().write(true).create(true).truncate(true).mode(mode).open(&new)?;
        file.write_all(text.as_bytes())?;
        std::fs::rename(&new, path)
    };
    write().with_context(|| format!("cannot write {}", path.display()))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use std::os::unix::fs::PermissionsExt;

    use millrace_tls::{CertificateFiles, PeerTls, RestTls};

    use super::*;

    #[test]
    fn keys_are_private_and_certificates_have_the_permissions_of_any_new_file() {
        let folder = tempfile::tempdir().unwrap();
        run(&Certs { folder: folder.path().into(), host: vec!["jm.example".to_owned()], days: 30 }).unwrap();
        std::fs::write(folder.path().join("usual"), "").unwrap();
        let mode = |file: &str| std::fs::metadata(folder.path().join(file)).unwrap().permissions().mode() & 0o777;
        assert_eq!(["rest/tls.key", "authorities/rest.key"].map(mode), [0o600; 2]);
        assert_eq!(["rest/tls.crt", "rest/ca.crt", "authorities/rest.crt"].map(mode), [mode("usual"); 3]);
    }

    #[test]
    fn certificates_are_renewed_under_the_same_authorities() {
        let folder = tempfile::tempdir().unwrap();
        let options = Certs { folder: folder.path().into(), host: vec!["jm.example".to_owned()], days: 30 };
        let read = |file: &str| std::fs::read_to_string(folder.path().join(file)).unwrap();
        let files = |usage: &str| CertificateFiles { keystore: folder.path().join(usage), truststore: None };
        run(&options).unwrap();
        let authority = read("internal/ca.crt");
        let certificate = read("internal/tls.crt");
        run(&options).unwrap();
        assert_eq!(read("internal/ca.crt"), authority);
        assert_ne!(read("internal/tls.crt"), certificate);
        assert_ne!(read("rest/ca.crt"), authority);
        PeerTls::mutual(files("internal")).unwrap();
        assert!(RestTls::open(files("rest")).unwrap().knows_members());
    }
}
