//! Checks the files of a SQL project, by running the planner in a sandbox.

use std::collections::BTreeMap;

use anyhow::{Result, anyhow, bail, ensure};
use millrace_client::api::SqlOutcome;
use millrace_jobmanager::describe_sql;
use millrace_sandbox::add_files;
use millrace_storage::digest_of;
use millrace_types::TenantId;

use crate::commands::{block_on, offline};
use crate::{included, text};

/// Returns the SQL runtime, if it accepts these files.
pub(super) fn runtime(files: &BTreeMap<String, Vec<u8>>) -> Result<Vec<u8>> {
    ensure!(files.keys().any(|name| name.ends_with(".sql")), "`files` in millrace.toml lists no .sql file");
    let (_, runtime) = included::sql().map_err(anyhow::Error::msg)?;
    let mut component = runtime.to_vec();
    add_files(&mut component, files)?;
    // The caller's thread may be part of an asynchronous runtime already.
    std::thread::spawn(|| block_on(check(component)))
        .join()
        .map_err(|_| anyhow!("internal error: validation of the application panicked"))??;
    Ok(runtime.to_vec())
}

async fn check(component: Vec<u8>) -> Result<()> {
    let (_folder, sandbox) = offline::sandbox()?;
    let compiled = sandbox.compile(&TenantId::default_tenant(), &digest_of(&component), component.into()).await?;
    let description = describe_sql(&sandbox, &compiled, &["--sql.guess-variables".to_owned()]).await?;
    match (description.error, description.outcome) {
        (Some(error), _) if error.excerpt.contains("${") => {
            eprintln!(
                "warning: the script cannot be fully validated until its variables are set at run time. Validation \
                 with each variable set to 1 reported:"
            );
            eprintln!("{}", text::lines(&error.to_string()));
            Ok(())
        }
        (Some(error), _) => bail!("{error}"),
        (None, SqlOutcome::Query | SqlOutcome::Insert) => Ok(()),
        (None, _) => bail!("the SQL files do not define a job: end the script with an INSERT INTO or SELECT statement"),
    }
}
