//! `millrace login` and `millrace logout`: manage the clusters that this user has saved.

use anyhow::{Context, Result, bail};
use millrace_client::ClientOptions;

use crate::cli::{ClusterArgs, Login, Logout};
use crate::clusters::{self, Clusters, Known};
use crate::commands::prompt;
use crate::progress::println_stdout;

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
    let session = match clusters::connect(found.clone(), &ClientOptions::default())?.session().await {
        Err(error) if error.is_status(401) && args.token.is_none() => {
            found.token = Some(ask_for_token()?);
            clusters::connect(found.clone(), &ClientOptions::default())?.session().await?
        }
        session => session?,
    };
    println_stdout(&format!(
        "Logged in to {name} as {} of the tenant {}. This is now the default cluster.",
        session.role, session.tenant
    ));
    known.clusters.insert(name.clone(), found);
    known.current = Some(name);
    known.save()
}

fn list(known: &Clusters) -> Result<()> {
    for (name, Known { jobmanager, .. }) in &known.clusters {
        let mark = if known.current.as_ref() == Some(name) { '*' } else { ' ' };
        println_stdout(&format!("{mark} {name:<20} {jobmanager}"));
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
