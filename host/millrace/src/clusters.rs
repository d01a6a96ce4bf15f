//! The clusters that `millrace login` has saved, in one file that only its user can read.
//!
//! Invariant: a token is sent only to the cluster that it was stored for.

use std::collections::BTreeMap;
use std::io::{ErrorKind, Write};
use std::os::unix::fs::OpenOptionsExt;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, anyhow};
use millrace_client::{Client, ClientOptions, Token};
use serde::{Deserialize, Serialize};

use crate::cli::ClusterArgs;

/// The address of the cluster if none is specified.
const DEFAULT_ADDRESS: &str = "127.0.0.1:8081";

/// Read errors that are treated as "no saved clusters".
const UNKNOWN: [ErrorKind; 3] = [ErrorKind::NotFound, ErrorKind::NotADirectory, ErrorKind::PermissionDenied];

/// A saved cluster.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct Known {
    /// The REST addresses that the user named.
    pub(crate) jobmanager: String,
    /// The URLs of the group's members at the last login. Empty for a single JobManager, and behind a proxy.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) members: Vec<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) token: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) tenant: Option<String>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) certificate_authority: Option<PathBuf>,
}

/// All saved clusters.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct Clusters {
    /// The cluster that commands use by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) current: Option<String>,
    #[serde(default)]
    pub(crate) clusters: BTreeMap<String, Known>,
}

impl Clusters {
    /// Reads the file. Returns an empty list if the file or the home directory does not exist or is not accessible.
    pub(crate) fn load() -> Result<Self> {
        let Some(path) = path() else { return Ok(Self::default()) };
        match std::fs::read_to_string(&path) {
            Ok(text) => toml::from_str(&text).with_context(|| {
                format!("cannot parse the saved clusters in {}: fix or delete the file", path.display())
            }),
            // Services may run as users without a home directory, or without access to it.
            Err(error) if UNKNOWN.contains(&error.kind()) => Ok(Self::default()),
            Err(error) => Err(error).with_context(|| format!("cannot read {}", path.display())),
        }
    }

    /// Writes the file atomically.
    pub(crate) fn save(&self) -> Result<()> {
        let path = path().context("cannot determine the configuration directory: set HOME or XDG_CONFIG_HOME")?;
        let folder = path.parent().unwrap_or(Path::new("."));
        let write = || {
            std::fs::create_dir_all(folder)?;
            let new = path.with_extension(format!("{}.new", std::process::id()));
            let mut file =
                std::fs::OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(&new)?;
            file.write_all(toml::to_string(self).map_err(std::io::Error::other)?.as_bytes())?;
            std::fs::rename(&new, &path)
        };
        write().with_context(|| format!("cannot write {}", path.display()))
    }

    /// Returns the cluster that a command refers to.
    fn meant(&self, args: &ClusterArgs) -> Result<Known> {
        if let (Some(address), None) = (&args.jobmanager, &args.cluster) {
            // Of several logins at an address, the current one comes first, however it spells the scheme.
            let current = self.current.as_ref().and_then(|name| self.clusters.get(name));
            let named = current.filter(|current| bare(&current.jobmanager) == bare(address));
            if let Some(known) = named.or_else(|| self.clusters.values().find(|known| known.jobmanager == *address)) {
                return Ok(known.clone());
            }

            // Another member of the current cluster takes the same token.
            let group = current.filter(|current| current.members.iter().any(|member| bare(member) == bare(address)));
            return Ok(match group {
                Some(group) => Known { jobmanager: address.clone(), members: Vec::new(), ..group.clone() },
                None => Known::at(address),
            });
        }
        let Some(name) = args.cluster.as_ref().or(self.current.as_ref()) else { return Ok(Known::at(DEFAULT_ADDRESS)) };
        self.clusters.get(name).cloned().ok_or_else(|| {
            let names: Vec<&str> = self.clusters.keys().map(String::as_str).collect();
            let known = if names.is_empty() { "none".to_owned() } else { names.join(", ") };
            anyhow!(
                "there is no saved cluster named \"{name}\" (known clusters: {known})\n\
                 Add it with `millrace login NAME -m HOST:PORT`."
            )
        })
    }
}

impl Known {
    fn at(address: &str) -> Self {
        let jobmanager = address.to_owned();
        Self { jobmanager, members: Vec::new(), token: None, tenant: None, certificate_authority: None }
    }

    /// Returns the addresses to try, separated by commas: those that the user named, and then the other members.
    pub(crate) fn addresses(&self) -> String {
        let mut addresses: Vec<&str> = self.jobmanager.split(',').collect();
        for member in &self.members {
            if !addresses.iter().any(|address| bare(address) == bare(member)) {
                addresses.push(member);
            }
        }
        addresses.join(",")
    }
}

/// Returns an address without the parts that make no difference.
fn bare(address: &str) -> &str {
    address.trim().trim_start_matches("http://").trim_end_matches('/')
}

fn path() -> Option<PathBuf> {
    let stated = std::env::var_os("XDG_CONFIG_HOME").filter(|folder| !folder.is_empty()).map(PathBuf::from);
    let folder = stated.or_else(|| std::env::home_dir().map(|home| home.join(".config")))?;
    Some(folder.join("millrace/clusters.toml"))
}

/// Returns the cluster that a command refers to. Arguments override saved values.
pub(crate) fn resolve(args: &ClusterArgs) -> Result<Known> {
    let known = Clusters::load()?.meant(args)?;
    // The path is saved, so it must also be valid for commands in other folders.
    let authority = args.certificate_authority.as_ref().map(std::path::absolute).transpose()?;
    Ok(Known {
        token: args.token.clone().or(known.token),
        tenant: args.tenant.clone().or(known.tenant),
        certificate_authority: authority.or(known.certificate_authority),
        ..known
    })
}

/// Returns whether the arguments or a login name a cluster.
pub(crate) fn is_named(args: &ClusterArgs) -> Result<bool> {
    Ok(args.jobmanager.is_some() || args.cluster.is_some() || Clusters::load()?.current.is_some())
}

/// Returns a client for the cluster that a command refers to.
pub(crate) fn client(args: &ClusterArgs, options: &ClientOptions) -> Result<Client> {
    connect(resolve(args)?, options)
}

pub(crate) fn connect(cluster: Known, options: &ClientOptions) -> Result<Client> {
    let addresses = cluster.addresses();
    let Known { token, tenant, certificate_authority, .. } = cluster;
    let options = ClientOptions { token: token.map(Token::new), tenant, certificate_authority, ..options.clone() };
    Ok(Client::new(&addresses, &options)?)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    fn args(jobmanager: Option<&str>, cluster: Option<&str>) -> ClusterArgs {
        let owned = |text: Option<&str>| text.map(str::to_owned);
        ClusterArgs {
            jobmanager: owned(jobmanager),
            cluster: owned(cluster),
            token: None,
            tenant: None,
            certificate_authority: None,
            json: false,
        }
    }

    #[test]
    fn a_token_goes_to_its_own_cluster_alone() {
        let text = "current = \"production\"\n[clusters.production]\njobmanager = \"jm:8081\"\ntoken = \"mrt_1\"\n";
        let clusters: Clusters = toml::from_str(text).unwrap();
        let token = |args| clusters.meant(&args).unwrap().token;
        assert_eq!(token(args(None, None)).as_deref(), Some("mrt_1"));
        assert_eq!(token(args(None, Some("production"))).as_deref(), Some("mrt_1"));
        assert_eq!(token(args(Some("jm:8081"), None)).as_deref(), Some("mrt_1"));
        assert_eq!(token(args(Some("127.0.0.1:8081"), None)), None);
        let error = clusters.meant(&args(None, Some("staging"))).err().unwrap().to_string();
        assert!(error.contains("known clusters: production"), "{error}");
        assert_eq!(Clusters::default().meant(&args(None, None)).unwrap().jobmanager, DEFAULT_ADDRESS);
    }

    #[test]
    fn the_other_members_follow_the_named_one_and_share_its_token() {
        let text = r#"
            current = "production"
            [clusters.production]
            jobmanager = "jm-2:8081"
            members = ["http://jm-1:8081", "http://jm-2:8081"]
            token = "mrt_1"
        "#;
        let clusters: Clusters = toml::from_str(text).unwrap();
        let meant = |address| clusters.meant(&args(address, None)).unwrap();

        assert_eq!(meant(None).addresses(), "jm-2:8081,http://jm-1:8081");
        assert_eq!(meant(Some("jm-1:8081")).addresses(), "jm-1:8081");
        assert_eq!(meant(Some("jm-1:8081")).token.as_deref(), Some("mrt_1"));
        assert_eq!(meant(Some("jm-3:8081")).token, None);
    }
}
