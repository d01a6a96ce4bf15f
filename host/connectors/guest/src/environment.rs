//! Turns a job's environment into that of its guests, which are its operators, programs and custom connectors.
//!
//! Invariant: no guest gets a reference to a secret in place of its value.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use millrace_connector_api::secret_text::SecretText;
use millrace_connector_api::{PLACEHOLDER, SecretName, Secrets};
use millrace_sandbox::GuestEnvironment;
use millrace_types::{Failure, FailureKind, JobEnvironment};

/// Maximum total size of the variables and arguments once their secrets are filled in.
const RESOLVED_BYTES_MAX: usize = 1024 * 1024;

/// What replaces each secret outside tasks. Code can parse it as a number, as JSON, as hexadecimal and as Base64.
pub const STAND_IN: &str = "11111111111111111111111111111111";
const OTHER_STAND_IN: &str = "22222222222222222222222222222222";

/// Returns the secrets that an environment refers to.
pub fn secret_names(env: &JobEnvironment) -> BTreeSet<SecretName> {
    let mut names = BTreeSet::new();
    for text in env.texts().filter_map(|text| SecretText::parse(text).ok()) {
        names.extend(text.secrets().cloned());
    }
    names
}

/// Returns the environment for code that runs outside tasks. A variable with a secret has a stand-in while the
/// application loads, and is not set afterwards. An argument has to keep its position, so only its secrets are left out.
pub fn without_secrets(env: &JobEnvironment) -> Arc<GuestEnvironment> {
    with_stand_in(env, STAND_IN)
}

/// Like [`without_secrets`], with another stand-in. A graph that differs between the two depends on a secret.
pub fn with_other_stand_in(env: &JobEnvironment) -> Arc<GuestEnvironment> {
    with_stand_in(env, OTHER_STAND_IN)
}

fn with_stand_in(env: &JobEnvironment, stand_in: &str) -> Arc<GuestEnvironment> {
    let values = secret_names(env).into_iter().map(|name| (name, stand_in.to_owned())).collect();

    let mut variables = BTreeMap::new();
    let mut stand_ins = BTreeMap::new();
    for (name, value) in &env.variables {
        if value.contains(PLACEHOLDER) {
            let filled = SecretText::parse(value).map(|text| text.pieces(&values).collect());
            stand_ins.insert(name.clone(), filled.unwrap_or_default());
        } else {
            variables.insert(name.clone(), value.clone());
        }
    }

    let mut arguments = BTreeMap::new();
    for argument in &env.secret_arguments {
        let public_part = SecretText::parse(argument).map(|text| text.public_part());
        arguments.insert(argument.clone(), public_part.unwrap_or_default());
    }
    Arc::new(GuestEnvironment { variables, arguments, stand_ins, deployed_at: env.deployed_at })
}

/// Returns the environment for a task, with the current values of its secrets.
///
/// # Errors
/// If a secret cannot be read or is not text, or the result is too large.
pub async fn resolve(env: &JobEnvironment, secrets: &Secrets) -> Result<Arc<GuestEnvironment>, Failure> {
    let mut values = BTreeMap::new();
    for name in secret_names(env) {
        let value = secrets.get_for_environment(&name).await?;
        values.insert(name, value);
    }
    fill_in(env, &values).map(Arc::new).map_err(|message| Failure::new(FailureKind::InvalidApplication, message))
}

fn fill_in(env: &JobEnvironment, values: &BTreeMap<SecretName, String>) -> Result<GuestEnvironment, String> {
    let mut bytes = 0;
    let mut filled = |written: &str| -> Result<String, String> {
        let text = SecretText::parse(written)?;
        bytes += text.pieces(values).map(str::len).sum::<usize>();
        if bytes > RESOLVED_BYTES_MAX {
            return Err(format!(
                "with their secrets, the job's variables and arguments exceed the limit of {RESOLVED_BYTES_MAX} \
                 bytes: refer to fewer or shorter secrets"
            ));
        }
        Ok(text.pieces(values).collect())
    };

    let mut resolved = GuestEnvironment { deployed_at: env.deployed_at, ..GuestEnvironment::default() };
    for (name, value) in &env.variables {
        resolved.variables.insert(name.clone(), filled(value)?);
    }
    for argument in &env.secret_arguments {
        resolved.arguments.insert(argument.clone(), filled(argument)?);
    }
    Ok(resolved)
}
