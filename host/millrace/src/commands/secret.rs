//! `millrace secret`: the secrets of a tenant. A value is never an argument, which other users and histories would see.

use millrace_types::WarningCode;
use std::io::{IsTerminal, Read};

use anyhow::{Context, Result, ensure};
use serde_json::json;

use crate::cli::{Secret, SecretAction};
use crate::commands::{client, print_done, print_json, prompt};
use crate::progress::{ago, println_stdout};

/// The most that is read from standard input: the cluster's limit of 64 KiB, and a line break that it ignores.
const INPUT_BYTES_MAX: u64 = 64 * 1024 + 2;

pub(crate) async fn run(options: Secret) -> Result<()> {
    match options.action {
        SecretAction::Set { name, cluster } => {
            let stored = client(&cluster)?.set_secret(&name, read_value()?.into()).await?;
            for deployment in &stored.outdated_deployments {
                eprintln!(
                    "warning: {} still runs with the old value: deploy it again with --refresh-secrets, or pause and \
                     resume it",
                    deployment.name
                );
            }
            print_done(&cluster, &json!({ "set": name }), &format!("The secret {name} was set."))
        }
        SecretAction::List { cluster } => {
            let found = client(&cluster)?.secrets().await?;
            if cluster.json {
                return print_json(&found);
            }
            for secret in &found.secrets {
                println_stdout(&format!("{:<32} set {}", secret.name, ago(secret.updated_at)));
            }
            if !found.enabled {
                println_stdout("This cluster cannot store secrets until an administrator sets security.secrets.key.");
            } else if found.secrets.is_empty() {
                println_stdout("No secrets. Add one with `millrace secret set NAME`.");
            }
            Ok(())
        }
        SecretAction::Remove { name, cluster } => {
            let client = client(&cluster)?;
            client.remove_secret(&name).await?;

            // The secret is gone even if the deployments cannot be listed.
            for deployment in client.deployments().await.map(|list| list.deployments).unwrap_or_default() {
                for (code, warning) in deployment.warning_codes.iter().zip(&deployment.warnings) {
                    if code == WarningCode::MissingSecret.name() {
                        eprintln!("warning: {}: {warning}", deployment.name);
                    }
                }
            }
            print_done(&cluster, &json!({ "removed": name }), &format!("The secret {name} was removed."))
        }
    }
}

fn read_value() -> Result<Vec<u8>> {
    let input = std::io::stdin();
    let mut value = Vec::new();
    if input.is_terminal() {
        value = prompt::hidden_line("Value").context("cannot read the secret's value")?.into_bytes();
    } else {
        input.take(INPUT_BYTES_MAX + 1).read_to_end(&mut value).context("cannot read the secret's value")?;
    }
    ensure!(value.len() as u64 <= INPUT_BYTES_MAX, "the secret's value is too long: the limit is 64 KiB");
    let is_empty = matches!(value.as_slice(), b"" | b"\n" | b"\r\n");
    ensure!(!is_empty, "the secret's value is empty: enter it at the prompt, or pass it on standard input");
    Ok(value)
}
