//! Certificates from files, which are read again when they change.

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::{Duration, Instant};

use rustls::RootCertStore;
use rustls::crypto::CryptoProvider;
use rustls::pki_types::pem::PemObject;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::CertifiedKey;

use crate::error::TlsError;
use crate::facts::CertificateFacts;

/// Interval between checks whether the files have changed.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The names that Kubernetes gives the files of a certificate.
const CERTIFICATE: &str = "tls.crt";
const KEY: &str = "tls.key";
const AUTHORITY: &str = "ca.crt";

/// Files with the certificates of a process.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct CertificateFiles {
    /// A PEM file with a certificate, its chain and its private key, or a folder with `tls.crt` and `tls.key`.
    pub keystore: PathBuf,
    /// A PEM file with the trusted authorities. Defaults to `ca.crt` in the keystore's folder.
    pub truststore: Option<PathBuf>,
}

/// Raw contents of the files, kept to detect changes.
#[derive(Debug, PartialEq, Eq)]
struct Contents {
    shown: Vec<u8>,
    trusted: Vec<u8>,
}

/// The certificate of a process and the authorities that it trusts.
#[derive(Debug)]
pub(crate) struct Certificates {
    pub(crate) shown: Arc<CertifiedKey>,
    /// Empty if no authority is configured.
    pub(crate) trusted: Arc<RootCertStore>,
}

impl Certificates {
    /// Returns when the first certificate of the shown chain expires, in seconds since 1970.
    pub(crate) fn expires_at_s(&self) -> Option<i64> {
        self.shown.cert.iter().filter_map(|der| CertificateFacts::of(der)).map(|facts| facts.expires_at_s).min()
    }

    /// Returns the authorities of other members' REST certificates: the trusted ones, or else the issuers in the shown
    /// chain. The secret of a public authority has no `ca.crt`.
    pub(crate) fn of_members(&self) -> Arc<RootCertStore> {
        if !self.trusted.is_empty() {
            return Arc::clone(&self.trusted);
        }
        let mut issuers = RootCertStore::empty();
        issuers.add_parsable_certificates(self.shown.cert.iter().skip(1).cloned());
        Arc::new(issuers)
    }
}

/// The newest usable certificates, reloaded when their files change.
#[derive(Debug)]
pub(crate) struct Reloaded {
    files: CertificateFiles,
    provider: Arc<CryptoProvider>,
    newest: Mutex<Newest>,
}

#[derive(Debug)]
struct Newest {
    certificates: Arc<Certificates>,
    contents: Contents,
    checked_at: Instant,
    /// The last error from loading the files, kept so that it is logged only once.
    fault: Option<String>,
}

impl Reloaded {
    pub(crate) fn open(files: CertificateFiles, provider: Arc<CryptoProvider>) -> Result<Self, TlsError> {
        let contents = files.read()?;
        let certificates = Arc::new(files.parse(&contents, &provider)?);
        let newest = Mutex::new(Newest { certificates, contents, checked_at: Instant::now(), fault: None });
        Ok(Self { files, provider, newest })
    }

    pub(crate) fn provider(&self) -> &Arc<CryptoProvider> {
        &self.provider
    }

    /// Returns the current certificates, after reading changed files again.
    pub(crate) fn current(&self) -> Arc<Certificates> {
        // Poisoning is harmless: nothing can panic halfway through a change.
        let mut newest = self.newest.lock().unwrap_or_else(PoisonError::into_inner);
        if newest.checked_at.elapsed() >= CHECK_INTERVAL {
            newest.checked_at = Instant::now();
            self.refresh(&mut newest);
        }
        Arc::clone(&newest.certificates)
    }

    fn refresh(&self, newest: &mut Newest) {
        let read = self.files.read().and_then(|contents| {
            let changed = contents != newest.contents;
            let parsed = changed.then(|| self.files.parse(&contents, &self.provider)).transpose()?;
            Ok(parsed.map(|certificates| (certificates, contents)))
        });
        let fault = read.as_ref().err().map(ToString::to_string);
        if let Some(fault) = fault.as_ref().filter(|_| fault != newest.fault) {
            tracing::error!("new certificates cannot be used, keeping the previous ones: {fault}");
        }
        newest.fault = fault;
        if let Ok(Some((certificates, contents))) = read {
            newest.certificates = Arc::new(certificates);
            newest.contents = contents;
            tracing::info!(keystore = %self.files.keystore.display(), "new certificates are in use");
        }
    }
}

impl CertificateFiles {
    /// Returns the file with the authorities, if one is configured or lies beside the certificate.
    fn authorities(&self) -> Option<PathBuf> {
        let beside = || Some(self.keystore.join(AUTHORITY)).filter(|path| path.exists());
        self.truststore.clone().or_else(beside)
    }

    fn read(&self) -> Result<Contents, TlsError> {
        let shown = if self.keystore.is_dir() {
            let mut shown = read(&self.keystore.join(CERTIFICATE))?;
            // The file may lack a final newline.
            shown.push(b'\n');
            shown.extend(read(&self.keystore.join(KEY))?);
            shown
        } else {
            read(&self.keystore)?
        };
        let trusted = self.authorities().map(|path| read(&path)).transpose()?.unwrap_or_default();
        Ok(Contents { shown, trusted })
    }

    fn parse(&self, contents: &Contents, provider: &CryptoProvider) -> Result<Certificates, TlsError> {
        let keystore = |reason: String| TlsError::unusable(&self.keystore, reason);
        let chain = certificates(&contents.shown).map_err(keystore)?;
        let key = PrivateKeyDer::from_pem_slice(&contents.shown)
            .map_err(|_| keystore("it has no unencrypted private key in PEM".to_owned()))?;
        let shown = CertifiedKey::from_der(chain, key, provider)
            .map_err(|error| keystore(format!("the certificate and its key do not match: {error}")))?;
        let mut trusted = RootCertStore::empty();
        if let Some(path) = self.authorities() {
            let authorities = certificates(&contents.trusted).map_err(|reason| TlsError::unusable(&path, reason))?;
            trusted.add_parsable_certificates(authorities);
        }
        Ok(Certificates { shown: Arc::new(shown), trusted: Arc::new(trusted) })
    }
}

impl CertificateFacts {
    /// Reads the first certificate of a PEM file.
    ///
    /// # Errors
    /// If the file cannot be read, or has no certificate.
    pub fn of_file(path: &Path) -> Result<Self, TlsError> {
        let chain = certificates(&read(path)?).map_err(|reason| TlsError::unusable(path, reason))?;
        let facts = chain.first().and_then(|first| Self::of(first));
        facts.ok_or_else(|| TlsError::unusable(path, "its certificate is not X.509"))
    }
}

fn read(path: &Path) -> Result<Vec<u8>, TlsError> {
    std::fs::read(path).map_err(|reason| TlsError::Unreadable { path: path.to_owned(), reason })
}

fn certificates(pem: &[u8]) -> Result<Vec<CertificateDer<'static>>, String> {
    let read: Result<Vec<_>, _> = CertificateDer::pem_slice_iter(pem).collect();
    match read {
        Ok(certificates) if certificates.is_empty() => Err("it has no certificate in PEM".to_owned()),
        Ok(certificates) => Ok(certificates),
        Err(error) => Err(format!("it is not PEM: {error}")),
    }
}
