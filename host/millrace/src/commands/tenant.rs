//! `millrace tenant`: manages the tenants of a cluster, their quotas and their grants.

use anyhow::Result;
use millrace_client::Client;
use millrace_client::api::{TenantChange, TenantInfo, TenantList, TenantRemoval};
use serde_json::json;

use crate::cli::{ClusterArgs, Grant, NamedTenant, Tenant, TenantAction};
use crate::commands::{client, print_done, print_json, usage};
use crate::progress::{Progress, ago, plural, println_stdout};

async fn resume(name: &str, resume_jobs: bool, cluster: &ClusterArgs) -> Result<()> {
    let change = TenantChange { suspended: false, resume_jobs };
    let resumed = client(cluster)?.change_tenant(name, &change).await?.resumed;

    let jobs = if !resume_jobs {
        "Its jobs stay stopped; add --jobs to resume its named jobs".to_owned()
    } else if resumed.is_empty() {
        "It has no named jobs to resume".to_owned()
    } else {
        format!("These jobs are resuming: {}", resumed.join(", "))
    };
    let done = format!("The tenant {name} was resumed, and its tokens are accepted again. {jobs}.");
    print_done(cluster, &json!({ "tenant": name, "resumed": resumed }), &done)
}

/// Adds grants to a tenant, or removes them.
async fn change_grants(client: &Client, name: &str, what: Vec<Grant>, allowed: bool) -> Result<()> {
    let mut grants = client.tenant(name).await?.grants;
    for grant in what {
        let (list, text) = match grant {
            Grant::Http(origin) => (&mut grants.http, origin),
            Grant::Env(name) => (&mut grants.env, name),
            Grant::Kafka(broker) => (&mut grants.kafka, broker),
            Grant::Other(endpoint) => (&mut grants.other, endpoint),
        };
        list.retain(|known| *known != text);
        if allowed {
            list.push(text);
        }
    }
    client.set_grants(name, &grants).await?;
    Ok(())
}

fn line(tenant: &TenantInfo) -> String {
    let suspended = tenant.suspended.then(|| "suspended".to_owned());
    let quotas = tenant.quotas.iter().map(|(quota, limit)| format!("{quota}={limit}"));
    let http = tenant.grants.http.iter().map(|origin| format!("http={origin}"));
    let env = tenant.grants.env.iter().map(|name| format!("env={name}"));
    let kafka = tenant.grants.kafka.iter().map(|broker| format!("kafka={broker}"));
    let other = tenant.grants.other.iter().map(|endpoint| match endpoint.parse::<millrace_types::Grant>() {
        Ok(grant) if endpoint.starts_with("private:") => format!("{}=private:{}", grant.scheme, grant.authority()),
        Ok(grant) => format!("{}={}", grant.scheme, grant.authority()),
        Err(_) => endpoint.clone(),
    });
    let words: Vec<String> =
        suspended.into_iter().chain(quotas).chain(http).chain(env).chain(kafka).chain(other).collect();
    let jobs = plural(u64::from(tenant.jobs), "job", "jobs");
    format!("{:<24} {jobs:<10} {}", tenant.name, words.join(" ")).trim_end().to_owned()
}

fn show(found: &TenantList) {
    found.tenants.iter().for_each(|tenant| println_stdout(&line(tenant)));
    for tenant in &found.removed {
        let left = if tenant.purged {
            "usage records remain: delete them with `millrace tenant forget-usage`"
        } else {
            "its data remains: delete it with `millrace tenant purge`"
        };
        println_stdout(&format!("{:<24} removed {}; {left}", tenant.name, ago(tenant.removed_at)));
    }
}

fn warn_about(removal: &TenantRemoval) {
    for warning in &removal.warnings {
        eprintln!("Warning: {warning}.");
    }
}

pub(crate) async fn run(options: Tenant) -> Result<()> {
    let (done, name, cluster) = match options.action {
        TenantAction::Add { name, quotas, cluster } => {
            client(&cluster)?.add_tenant_with(&name, quotas.into_iter().collect()).await?;
            let hint = format!("Create its first token with `millrace token create --tenant {name} --role developer`");
            (format!("The tenant {name} was added. {hint}."), name, cluster)
        }
        TenantAction::Quota { name, quotas, cluster } => {
            client(&cluster)?.set_quotas(&name, &quotas.into_iter().collect()).await?;
            let effect = "Lowered limits do not affect jobs that were already admitted";
            (format!("The quotas of {name} were changed. {effect}."), name, cluster)
        }
        TenantAction::Suspend(NamedTenant { name, cluster }) => {
            client(&cluster)?.suspend_tenant(&name, true).await?;
            let effect = "its tokens are rejected, and its jobs are stopped with savepoints";
            (format!("The tenant {name} is suspended: {effect}. Its data is kept."), name, cluster)
        }
        TenantAction::Resume { name, jobs, cluster } => return resume(&name, jobs, &cluster).await,
        TenantAction::Remove(NamedTenant { name, cluster }) => {
            warn_about(&client(&cluster)?.remove_tenant(&name).await?);
            let done = format!(
                "The tenant {name} was removed with its tokens, secrets, quotas and grants. The name cannot be reused \
                 while any of its files, streams, savepoints, checkpoints or declared jobs remain. If any do, run \
                 `millrace tenant purge {name}`."
            );
            (done, name, cluster)
        }
        TenantAction::Purge(NamedTenant { name, cluster }) => {
            let progress = Progress::new(cluster.json);
            progress.set_step(format!("cancelling the jobs of {name} and deleting its data"));
            let removal = client(&cluster)?.purge_tenant(&name).await?;
            progress.done();
            warn_about(&removal);
            let hint = format!("Its usage records are kept until you run `millrace tenant forget-usage {name}`");
            (format!("The tenant {name} and all its data were deleted. {hint}."), name, cluster)
        }
        TenantAction::ForgetUsage(NamedTenant { name, cluster }) => {
            client(&cluster)?.forget_usage(&name).await?;
            (format!("The usage records of removed tenants named {name} were deleted."), name, cluster)
        }
        TenantAction::Allow { name, what, cluster } => {
            change_grants(&client(&cluster)?, &name, what, true).await?;
            (format!("Access granted to {name}. It applies the next time each job starts."), name, cluster)
        }
        TenantAction::Forbid { name, what, cluster } => {
            change_grants(&client(&cluster)?, &name, what, false).await?;
            (format!("Access revoked from {name}. It applies the next time each job starts."), name, cluster)
        }
        TenantAction::Usage { name, days, cluster } => return usage::run(name, days, &cluster).await,
        TenantAction::Show(NamedTenant { name, cluster }) => {
            let tenant = client(&cluster)?.tenant(&name).await?;
            return print_done(&cluster, &tenant, &line(&tenant));
        }
        TenantAction::List { cluster } => {
            let found = client(&cluster)?.tenants().await?;
            if cluster.json {
                return print_json(&found);
            }
            show(&found);
            return Ok(());
        }
    };
    print_done(&cluster, &json!({ "tenant": name }), &done)
}
