//! `millrace login` and `millrace logout`: manage the clusters that this user has saved.

use std::net::SocketAddr;
use std::time::Duration;

use anyhow::{Context, Result, bail};
use millrace_client::ClientOptions;

use crate::cli::{ClusterArgs, Login, Logout};
use crate::clusters::{self, Clusters, Known};
use crate::commands::prompt;
use crate::progress::println_stdout;

/// Time limit for resolving the name of a JobManager.
const RESOLVE_TIMEOUT: Duration = Duration::from_secs(2);

pub(crate) async fn run(options: Login) -> Result<()> {
    let mut known = Clusters::load()?;
    let Some(name) = options.name else { return list(&known) };
    let stated = options.cluster;
    let is_known = known.clusters.contains_key(&name);
    let mut args = ClusterArgs { cluster: is_known.then(|| name.clone()), ..stated };
    if args.jobmanager.is_some() {
        args.cluster = None;
    } else if !is_known {
        bail!("there is no saved cluster named \"{name}\"\nAdd it with `millrace login {name} -m HOST:PORT`.");
    }
    let mut found = clusters::resolve(&args)?;
    let own = known.clusters.get(&name).filter(|own| own.jobmanager == found.jobmanager);
    let saved = Known { token: None, tenant: None, ..found.clone() };
    // Another login at this address lends neither its token nor its tenant.
    let saved = own.unwrap_or(&saved);
    found.token = args.token.clone().or(saved.token.clone());
    found.tenant = args.tenant.clone().or(saved.tenant.clone());
    let mut client = clusters::connect(found.clone(), &ClientOptions::default())?;
    let session = match client.session().await {
        Err(error) if error.is_status(401) && args.token.is_none() => {
            found.token = Some(ask_for_token()?);
            client = clusters::connect(found.clone(), &ClientOptions::default())?;
            client.session().await?
        }
        session => session?,
    };

    // A proxy may pass only some routes on. The login works without this one.
    if let Ok(group) = client.members().await {
        let members: Vec<String> = group.members.into_iter().map(|member| member.rest).collect();
        found.members = member_urls(client.base_url(), &members).await;
    }

    println_stdout(&format!(
        "Logged in to {name} as {} of the tenant {}. This is now the default cluster.",
        session.role, session.tenant
    ));
    known.clusters.insert(name.clone(), found);
    known.current = Some(name);
    known.save()
}

/// Returns the URLs of the members to remember, given the URL that has answered and the members' `HOST:PORT`.
///
/// If that URL is no member's, it is a proxy or a tunnel. The members' addresses may then belong to other servers in the
/// client's network, which must not get the token.
async fn member_urls(answered: &str, members: &[String]) -> Vec<String> {
    let Some((scheme, rest)) = answered.split_once("://") else { return Vec::new() };
    let authority = rest.split_once('/').map_or(rest, |(authority, _)| authority);
    let members: Vec<&str> = members.iter().map(String::as_str).filter(|member| !member.is_empty()).collect();

    if members.len() < 2 || !is_among(&with_port(scheme, authority), &members).await {
        return Vec::new();
    }
    members.iter().map(|member| format!("{scheme}://{member}")).collect()
}

/// Adds the scheme's default port to a host without one.
fn with_port(scheme: &str, authority: &str) -> String {
    let has_port = authority.rsplit_once(':').is_some_and(|(_, port)| port.parse::<u16>().is_ok());
    if has_port {
        return authority.to_owned();
    }
    format!("{authority}:{}", if scheme == "https" { 443 } else { 80 })
}

/// Returns whether an address is one of the members', under any name.
async fn is_among(address: &str, members: &[&str]) -> bool {
    if members.iter().any(|member| member.eq_ignore_ascii_case(address)) {
        return true;
    }

    let own = resolve(address).await;
    for member in members {
        if resolve(member).await.iter().any(|found| own.contains(found)) {
            return true;
        }
    }
    false
}

/// Resolves `HOST:PORT`. A name that this machine does not know has no addresses.
async fn resolve(address: &str) -> Vec<SocketAddr> {
    match tokio::time::timeout(RESOLVE_TIMEOUT, tokio::net::lookup_host(address)).await {
        Ok(Ok(found)) => found.collect(),
        Ok(Err(_)) | Err(_) => Vec::new(),
    }
}

fn list(known: &Clusters) -> Result<()> {
    for (name, cluster) in &known.clusters {
        let mark = if known.current.as_ref() == Some(name) { '*' } else { ' ' };
        println_stdout(&format!("{mark} {name:<20} {}", cluster.addresses()));
    }
    if known.clusters.is_empty() {
        println_stdout("No saved clusters. Add one with `millrace login NAME -m HOST:PORT`.");
    }
    Ok(())
}

/// Reads a token from standard input, without echo on a terminal.
fn ask_for_token() -> Result<String> {
    let token = prompt::hidden_line("Token").context("cannot read the token")?;
    match token.trim() {
        "" => bail!("this cluster requires a token: enter it at the prompt, or set MILLRACE_TOKEN"),
        token => Ok(token.to_owned()),
    }
}

pub(crate) fn forget(options: &Logout) -> Result<()> {
    let mut known = Clusters::load()?;
    if known.clusters.remove(&options.name).is_none() {
        bail!("there is no saved cluster named \"{}\"\nRun `millrace login` to list the saved clusters.", options.name);
    }
    known.current.take_if(|current| *current == options.name);
    known.save()?;
    println_stdout(&format!(
        "Removed the saved cluster {}. Its token remains valid until you revoke it with `millrace token revoke`.",
        options.name
    ));
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn remembered(answered: &str, members: &[&str]) -> Vec<String> {
        member_urls(answered, &members.iter().map(ToString::to_string).collect::<Vec<_>>()).await
    }

    #[tokio::test]
    async fn a_login_at_a_member_remembers_the_group_with_the_same_scheme() {
        let members = ["127.0.0.1:443", "127.0.0.2:8081", ""];
        for answered in ["https://127.0.0.2:8081", "https://localhost", "https://127.0.0.2:8081/millrace"] {
            assert_eq!(remembered(answered, &members).await, ["https://127.0.0.1:443", "https://127.0.0.2:8081"]);
        }
    }

    #[tokio::test]
    async fn a_login_at_a_proxy_or_a_single_jobmanager_remembers_no_other_address() {
        let members = ["127.0.0.1:8081", "127.0.0.2:8081"];
        for proxy in ["https://127.0.0.1", "http://127.0.0.1:9000/millrace", "http://127.0.0.9:8081"] {
            assert!(remembered(proxy, &members).await.is_empty(), "{proxy}");
        }
        assert!(remembered("http://localhost:8081", &members[..1]).await.is_empty());
    }
}
