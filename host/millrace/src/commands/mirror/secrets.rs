//! Explains why a command that connects from this machine lacks a secret that the cluster has.

use std::collections::BTreeSet;

use anyhow::anyhow;
use millrace_connector_api::{ConnectorError, SecretName};
use serde_json::Value;

/// Replaces a connector's advice, which is about the cluster, if its options name secrets that this process lacks.
pub(super) fn with_local_advice(error: anyhow::Error, options: &[&Value]) -> anyhow::Error {
    let mut variables = BTreeSet::new();
    for options in options {
        add_variables(options, &mut variables);
    }
    variables.retain(|variable| std::env::var_os(variable).is_none());

    if variables.is_empty() || error.downcast_ref::<ConnectorError>().is_none() {
        return error;
    }
    anyhow!(
        "{error:#}\nThis command connects from your machine, and cannot read the cluster's secrets. Set {} in your \
         environment.",
        Vec::from_iter(variables).join(" and ")
    )
}

fn add_variables(options: &Value, variables: &mut BTreeSet<String>) {
    if let Ok(name) = SecretName::of_option(options) {
        variables.insert(format!("MILLRACE_SECRET_{}", name.as_str().to_ascii_uppercase().replace(['-', '.'], "_")));
    } else if let Some(members) = options.as_object() {
        for member in members.values() {
            add_variables(member, variables);
        }
    }
}
