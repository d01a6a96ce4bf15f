//! Runs a job's builder on the leader, which has none of the job's secrets.
//!
//! Invariant: the graph is stored and shown, so it must not depend on a secret. This module rejects the graphs that differ
//! between two stand-ins. Each task builds the graph with the real secrets, and fails if its digest differs.

use millrace_connector_registry::environment::{STAND_IN, with_other_stand_in, without_secrets};
use millrace_sandbox::{BuiltJob, CompiledComponent, GuestErrorKind, Sandbox};
use millrace_types::{Failure, FailureKind, JobEnvironment};

use crate::query_threads::run_guests;

pub(super) async fn build(
    sandbox: &Sandbox,
    builder: &CompiledComponent,
    args: &[String],
    parallelism: u32,
    env: &JobEnvironment,
) -> Result<BuiltJob, Failure> {
    let (sandbox, builder, args, env) = (sandbox.clone(), builder.clone(), args.to_vec(), env.clone());
    run_guests(async move { build_without_secrets(&sandbox, &builder, &args, parallelism, &env).await }).await
}

async fn build_without_secrets(
    sandbox: &Sandbox,
    builder: &CompiledComponent,
    args: &[String],
    parallelism: u32,
    env: &JobEnvironment,
) -> Result<BuiltJob, Failure> {
    let environment = without_secrets(env);
    if !builder.loads_with_environment() || environment.stand_ins.is_empty() {
        return Ok(sandbox.build_job(builder, args, parallelism, environment).await?);
    }

    let secret_variables = Vec::from_iter(environment.stand_ins.keys().map(String::as_str)).join(", ");
    let build_with = async |environment| match sandbox.build_job(builder, args, parallelism, environment).await {
        Ok(built) => Ok(built),
        Err(error) if error.kind == GuestErrorKind::Returned => Err(Failure::from(error).with_remedy(format!(
            "fix the code. If it parses or checks a secret ({secret_variables}), move that into a function: only tasks \
             get secrets, and this check has used {STAND_IN} instead"
        ))),
        Err(error) => Err(Failure::from(error)),
    };

    let built = build_with(environment).await?;
    let with_other_secrets = build_with(with_other_stand_in(env)).await?;
    if built.graph.digest() != with_other_secrets.graph.digest() {
        let message = format!(
            "the job's graph depends on a secret ({secret_variables}), and anyone who can view the job could read it there"
        );
        return Err(Failure::new(FailureKind::InvalidApplication, message).with_remedy(
            "write ${secret:NAME} in a connector's option instead of the secret's value, and pass settings that shape \
             the graph as plain variables",
        ));
    }
    Ok(built)
}
