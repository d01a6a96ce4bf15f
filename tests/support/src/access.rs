//! Access to a cluster: in the clear without credentials, or with certificates and a token.

use std::path::Path;

use anyhow::{Context, Result, ensure};
use millrace_client::{Client, ClientOptions, Token};

use crate::jobs::Jobs;
use crate::process::run_to_end;

/// The admin's token, as the configuration names it.
pub const ADMIN: &str = "mrt_89abcdef0123456789abcdef0123456789abcdef0123456789abcdef01234567";

/// Security settings of a cluster's clients and processes.
#[derive(Debug, Clone, Default)]
pub struct Access {
    options: ClientOptions,
    is_encrypted: bool,
    arguments: Vec<String>,
}

impl Access {
    /// Requires TLS between all processes and for clients, and a token from clients. Creates the certificates below a
    /// folder.
    pub fn secured(folder: &Path) -> Result<Self> {
        let certificates = folder.join("certificates");
        let path = certificates.to_str().context("a path")?;
        let (made, text) = run_to_end(&["certs", path])?;
        ensure!(made, "{text}");
        let set = |option: &str, value: &str| ["-D".to_owned(), format!("security.{option}={value}")];
        let arguments = [
            set("ssl.rest.enabled", "true"),
            set("ssl.rest.keystore", &format!("{path}/rest")),
            set("ssl.internal.enabled", "true"),
            set("ssl.internal.keystore", &format!("{path}/internal")),
            set("authentication.enabled", "true"),
            set("authentication.admin-token", ADMIN),
        ];
        let certificate_authority = Some(certificates.join("rest/ca.crt"));
        let options =
            ClientOptions { token: Some(Token::new(ADMIN)), certificate_authority, ..ClientOptions::default() };
        Ok(Self { options, is_encrypted: true, arguments: arguments.into_iter().flatten().collect() })
    }

    /// Requires a token from clients, without TLS. The cluster has a key for its tenants' secrets.
    pub fn hosted() -> Self {
        let options = [
            "security.authentication.enabled=true".to_owned(),
            format!("security.authentication.admin-token={ADMIN}"),
            format!("security.secrets.key={}", "5ec2e7".repeat(10) + "0123"),
        ];
        let arguments = options.into_iter().flat_map(|option| ["-D".to_owned(), option]).collect();
        let options = ClientOptions { token: Some(Token::new(ADMIN)), ..ClientOptions::default() };
        Self { options, is_encrypted: false, arguments }
    }

    /// Returns the same access, acting for a tenant.
    #[must_use]
    pub fn of_tenant(&self, tenant: &str) -> Self {
        let mut access = self.clone();
        access.options.tenant = Some(tenant.to_owned());
        access
    }

    /// Returns the security arguments for each process.
    pub fn process_arguments(&self) -> Vec<String> {
        self.arguments.clone()
    }

    pub fn options(&self) -> &ClientOptions {
        &self.options
    }

    /// Connects to the cluster whose JobManagers are at `HOST:PORT`, separated by commas.
    pub fn jobs(&self, addresses: &str) -> Result<Jobs> {
        let scheme = if self.is_encrypted { "https" } else { "http" };
        let urls: Vec<String> = addresses.split(',').map(|address| format!("{scheme}://{address}")).collect();
        Ok(Jobs { client: Client::new(&urls.join(","), &self.options)? })
    }
}
