//! `--env`, which the commands that run a bundle share.

use std::collections::BTreeMap;

use clap::Args;

/// The environment variables of a job.
#[derive(Debug, Args)]
pub(crate) struct VariableArgs {
    /// Set an environment variable for the job's code; may be repeated. On a cluster, ${secret:NAME} in a value stands for
    /// one of the tenant's secrets.
    #[arg(long, value_name = "NAME=VALUE", value_parser = parse_variable)]
    env: Vec<(String, String)>,
}

impl VariableArgs {
    /// Returns the variables by name. As in a shell, the last value of a name wins.
    pub(crate) fn to_map(&self) -> BTreeMap<String, String> {
        self.env.iter().cloned().collect()
    }
}

/// The cluster checks names and sizes, because REST clients send the same variables.
fn parse_variable(text: &str) -> Result<(String, String), String> {
    match text.split_once('=') {
        Some((name, value)) => Ok((name.to_owned(), value.to_owned())),
        None => Err(format!("expected NAME=VALUE. To pass on a variable of your shell, write {text}=\"${text}\"")),
    }
}
