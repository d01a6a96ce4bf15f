//! Determines a job's environment, and checks that its tasks will be able to resolve it. Reads no secret's value.

use std::collections::BTreeSet;

use millrace_connector_api::secret_text::SecretText;
use millrace_connector_api::{PLACEHOLDER, SecretName};
use millrace_connector_registry::environment::secret_names;
use millrace_graph::GuestCode;
use millrace_types::JobEnvironment;
use serde::Deserialize;

use crate::clock;
use crate::dispatcher::TenantDispatcher;
use crate::dispatcher::jobs::RunRequest;
use crate::error::DispatcherError;
use crate::planning::planner::Plan;

/// A part of the configuration that `planning/programs/steps.rs` gives to the operators of a WASI program.
#[derive(Deserialize)]
struct Step {
    /// Millrace's options, then `--` and the program's own arguments.
    options: Vec<String>,
}

/// Returns the arguments of a WASI program that refer to secrets.
pub(super) fn secret_arguments_of(operator: &str, code: &GuestCode) -> Result<BTreeSet<String>, DispatcherError> {
    let step: Step = serde_json::from_str(&code.config)
        .map_err(|error| DispatcherError::Internal(format!("a program's step cannot be read: {error}")))?;
    let arguments = step.options.into_iter().skip_while(|word| word != "--");

    let mut found = BTreeSet::new();
    for argument in arguments.filter(|argument| argument.contains(PLACEHOLDER)) {
        SecretText::parse(&argument).map_err(|why| {
            DispatcherError::Invalid(format!("an argument of the operator \"{operator}\" is invalid: {why}"))
        })?;
        found.insert(argument);
    }
    Ok(found)
}

/// Returns the environment with which a run is planned.
pub(super) fn builder_environment(request: &RunRequest) -> JobEnvironment {
    let deployed_at = Some(request.deployed_at.unwrap_or_else(clock::now));
    JobEnvironment { variables: request.env.clone(), deployed_at, ..JobEnvironment::default() }
}

impl TenantDispatcher {
    /// Returns the environment of a job that is about to be submitted or upgraded.
    pub(crate) async fn environment_of(&self, plan: &Plan) -> Result<JobEnvironment, DispatcherError> {
        let env = JobEnvironment { secret_arguments: self.secret_arguments(plan).await?, ..plan.env.clone() };
        for name in secret_names(&env) {
            self.check_secret_is_stored(&name).await?;
        }
        Ok(env)
    }

    async fn secret_arguments(&self, plan: &Plan) -> Result<BTreeSet<String>, DispatcherError> {
        let mut found = BTreeSet::new();
        for node in &plan.stream_graph.nodes {
            let Some(code) = node.kind.guest_code().filter(|code| code.config.contains(PLACEHOLDER)) else { continue };
            let Some(component) = code.component.as_ref().and_then(|name| plan.components.get(name)) else { continue };
            if self.services.bundles.is_program(&self.tenant, component.digest).await? {
                found.extend(secret_arguments_of(&node.name, code)?);
            }
        }
        Ok(found)
    }

    async fn check_secret_is_stored(&self, secret: &SecretName) -> Result<(), DispatcherError> {
        let name = secret.as_str();
        let state = self.services.records.state();
        if state.tenant(&self.tenant).is_some_and(|record| record.secrets.contains_key(name)) {
            return Ok(());
        }

        let problem = if self.services.calls.policy_of(&self.tenant).secrets.is_provided(secret).await {
            "the cluster's operator provides only for connectors: store your own under another name with `millrace \
             secret set NAME`"
                .to_owned()
        } else {
            format!("does not exist: store it with `millrace secret set {name}` or PUT /secrets/{name}")
        };
        Err(DispatcherError::Invalid(format!(
            "a variable or argument refers to the secret \"{name}\", which {problem}"
        )))
    }
}
