//! A standalone cluster that is run for customers: it requires tokens, and has a file root and a key for secrets.

use std::path::PathBuf;

use anyhow::{Context, Result, ensure};
use reqwest::Method;
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::access::{ADMIN, Access};
use crate::answer::Answer;
use crate::cluster::Cluster;
use crate::exposition::{self, Sample};
use crate::user::User;

pub struct Hosted {
    pub cluster: Cluster,
    pub admin: User,
    /// Last, so that the process ends before its files are deleted.
    pub folder: TempDir,
}

impl Hosted {
    /// Starts a cluster with these options, in which `{}` stands for its folder. The file root is `{}/root`.
    pub fn start(options: &[&str]) -> Result<Self> {
        Self::start_in(options, Vec::new())
    }

    /// Like [`Self::start`], with additional environment variables.
    pub fn start_in(options: &[&str], environment: Vec<(String, String)>) -> Result<Self> {
        let folder = tempfile::tempdir()?;
        let path = folder.path().to_str().context("a path")?;
        std::fs::create_dir(folder.path().join("root"))?;
        let mut arguments = Access::hosted().process_arguments();
        arguments.extend(["--slots", "24", "--file-root", &format!("{path}/root")].map(str::to_owned));
        arguments.extend(options.iter().flat_map(|option| ["-D".to_owned(), option.replace("{}", path)]));
        let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
        let cluster = Cluster::start_in(folder.path(), &arguments, environment)?;
        Ok(Self { admin: User::new(&cluster.address(), ADMIN)?, cluster, folder })
    }

    pub fn root(&self) -> PathBuf {
        self.folder.path().join("root")
    }

    /// Kills the process and starts another one. Returns a user at its new address.
    pub fn kill_and_restart(&mut self, user: &User) -> Result<User> {
        self.cluster.kill_and_restart()?;
        self.admin = self.user(ADMIN)?;
        self.user(&user.token)
    }

    pub fn user(&self, token: &str) -> Result<User> {
        User::new(&self.cluster.address(), token)
    }

    /// Adds a tenant, and returns a developer of it.
    pub async fn tenant(&self, name: &str) -> Result<User> {
        self.user(&add_tenant(&self.admin, name).await?)
    }

    /// Like [`Self::tenant`], with quotas.
    pub async fn limited(&self, name: &str, quotas: Value) -> Result<User> {
        let user = self.tenant(name).await?;
        self.limit(name, quotas).await?;
        Ok(user)
    }

    pub async fn limit(&self, tenant: &str, quotas: Value) -> Result<()> {
        self.admin.json(Method::PATCH, &format!("/tenants/{tenant}/quotas"), quotas).await?.ok().map(drop)
    }

    /// Returns what Prometheus gets with an admin's token.
    pub async fn samples(&self) -> Result<Vec<Sample>> {
        exposition::parse(std::str::from_utf8(&self.admin.get("/metrics").await?.bytes()?)?)
    }

    /// Returns the peak of the process's resident memory, in MiB.
    pub fn peak_mib(&self) -> Result<u64> {
        let status = std::fs::read_to_string(format!("/proc/{}/status", self.cluster.process_id()))?;
        let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).context("no VmHWM")?;
        Ok(line.trim().trim_end_matches(" kB").parse::<u64>()? / 1024)
    }
}

/// Adds a tenant, and returns a developer's token.
pub async fn add_tenant(admin: &User, name: &str) -> Result<String> {
    admin.json(Method::POST, "/tenants", json!({ "name": name })).await?.ok()?;
    let request = admin.request(Method::POST, "/tokens").header("Millrace-Tenant", name);
    let created = Answer::to(request.json(&json!({ "role": "developer" }))).await?.ok()?;
    Ok(created["token"].as_str().context("a token")?.to_owned())
}

/// Replaces a tenant's grants.
pub async fn grant(admin: &User, tenant: &str, grants: Value) -> Result<()> {
    admin.json(Method::PUT, &format!("/tenants/{tenant}/grants"), grants).await?.ok().map(drop)
}

/// Returns the errors of named checks as one.
pub fn all_passed(outcomes: Vec<(&str, Result<()>)>) -> Result<()> {
    let failure = |(name, outcome): (&str, Result<()>)| outcome.err().map(|error| format!("{name}: {error:#}"));
    let failed: Vec<String> = outcomes.into_iter().filter_map(failure).collect();
    ensure!(failed.is_empty(), "{}", failed.join("\n\n"));
    Ok(())
}

/// Runs checks side by side on one cluster, so that their waits overlap, and reports all that fail. Each is an
/// `async fn(&Hosted) -> Result<()>` that uses tenants of its own.
#[macro_export]
macro_rules! side_by_side {
    ($hosted:expr, $($check:ident),+ $(,)?) => {{
        let ($($check,)+) = tokio::join!($(Box::pin($check($hosted))),+);
        $crate::hosted::all_passed(vec![$((stringify!($check), $check)),+])
    }};
}
