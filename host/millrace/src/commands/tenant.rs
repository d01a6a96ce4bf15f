//! `millrace tenant`: manages the tenants of a cluster, their quotas and their grants.

use anyhow::{Context, Result};
use millrace_client::Client;
use millrace_client::api::UsedAmounts;

use crate::cli::{Grant, Tenant, TenantAction};
use crate::commands::{client, print_json};
use crate::progress::{plural, println_stdout};
use crate::text;

/// Width of the name column.
const NAME_CHARS: usize = 34;

/// Adds grants to a tenant, or removes them.
async fn change_grants(client: &Client, name: &str, what: Vec<Grant>, allowed: bool) -> Result<()> {
    let known = client.tenants().await?.tenants.into_iter().find(|tenant| tenant.name == name);
    let mut grants = known.with_context(|| format!("there is no tenant {name}"))?.grants;
    for grant in what {
        let (list, text) = match grant {
            Grant::Http(origin) => (&mut grants.http, origin),
            Grant::Env(name) => (&mut grants.env, name),
            Grant::Kafka(broker) => (&mut grants.kafka, broker),
        };
        list.retain(|known| *known != text);
        if allowed {
            list.push(text);
        }
    }
    client.set_grants(name, &grants).await?;
    Ok(())
}

fn line(name: &str, used: &UsedAmounts) -> String {
    let name: String = text::one_line(name).chars().take(NAME_CHARS).collect();
    let UsedAmounts { processor_seconds, memory_gib_hours, records, bytes, state_gib_hours } = used;
    format!(
        "{name:<NAME_CHARS$} {processor_seconds:>12.3} {memory_gib_hours:>14.6} {state_gib_hours:>14.6} {records:>16} {bytes:>14}"
    )
}

pub(crate) async fn run(options: Tenant) -> Result<()> {
    let (cluster, done) = match options.action {
        TenantAction::Add { name, cluster } => {
            client(&cluster)?.add_tenant(&name).await?;
            let hint = format!("`millrace token create --tenant {name} --role developer` makes its first token");
            (cluster, format!("The tenant {name} was added. {hint}."))
        }
        TenantAction::Quota { name, quotas, cluster } => {
            client(&cluster)?.set_quotas(&name, &quotas.into_iter().collect()).await?;
            (cluster, format!("The quotas of {name} were changed. Running jobs are not affected."))
        }
        TenantAction::Remove { name, cluster } => {
            client(&cluster)?.remove_tenant(&name).await?;
            (cluster, format!("The tenant {name} and its tokens were removed."))
        }
        TenantAction::Allow { name, what, cluster } => {
            change_grants(&client(&cluster)?, &name, what, true).await?;
            (cluster, format!("Access granted to {name}. It applies the next time each job starts."))
        }
        TenantAction::Forbid { name, what, cluster } => {
            change_grants(&client(&cluster)?, &name, what, false).await?;
            (cluster, format!("Access revoked from {name}. It applies the next time each job starts."))
        }
        TenantAction::Usage { name, cluster } => {
            let client = client(&cluster)?;
            let name = match name {
                Some(name) => name,
                None => client.session().await?.tenant,
            };
            let usage = client.usage(&name).await?;
            if cluster.json {
                return print_json(&usage);
            }
            println_stdout(&format!(
                "{:<NAME_CHARS$} {:>12} {:>14} {:>14} {:>16} {:>14}",
                "", "CPU s", "MEMORY GiB h", "STATE GiB h", "RECORDS", "BYTES"
            ));
            for month in &usage.months {
                println_stdout(&line(&month.month, &month.used));
            }
            for job in &usage.jobs {
                println_stdout(&line(&job.name, &job.used));
            }
            return Ok(());
        }
        TenantAction::List { cluster } => {
            let found = client(&cluster)?.tenants().await?;
            if cluster.json {
                return print_json(&found);
            }
            for tenant in &found.tenants {
                let quotas = tenant.quotas.iter().map(|(quota, limit)| format!("{quota}={limit}"));
                let http = tenant.grants.http.iter().map(|origin| format!("http={origin}"));
                let env = tenant.grants.env.iter().map(|name| format!("env={name}"));
                let kafka = tenant.grants.kafka.iter().map(|broker| format!("kafka={broker}"));
                let limits: Vec<String> = quotas.chain(http).chain(env).chain(kafka).collect();
                let jobs = plural(u64::from(tenant.jobs), "job", "jobs");
                println_stdout(format!("{:<24} {jobs:<10} {}", tenant.name, limits.join(" ")).trim_end());
            }
            return Ok(());
        }
    };
    if !cluster.json {
        println_stdout(&done);
    }
    Ok(())
}
