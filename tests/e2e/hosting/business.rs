//! A hosting company's whole business, through clients that are generated from `/openapi.json`. The steps and their
//! checks are in `tests/oracles/clients/business.py`.

use anyhow::{Result, ensure};
use millrace_test_servers::S3Server;
use millrace_tests::access::{ADMIN, Access};
use millrace_tests::processes::Processes;
use millrace_tests::user::User;
use millrace_tests::{python, repository};

use crate::state::object_storage::stored_in;

/// Runs the business on three JobManagers. Their storage is on the server if there is one, and otherwise in a directory.
pub(crate) async fn run_business(server: Option<&S3Server>) -> Result<()> {
    let folder = tempfile::tempdir()?;
    let options = server.map(stored_in).unwrap_or_default();
    let options: Vec<&str> = options.iter().map(String::as_str).collect();
    let mut cluster = Processes::start_group_with(Access::hosted(), folder.path(), 3, 1, 4, &options).await?;

    let leader = cluster.leader().await?;
    let admin = User::new(&cluster.job_managers[leader].rest, ADMIN)?;
    let (is_installed, printed) = admin.command(&["runtimes", "install", "javascript"]).await?;
    ensure!(is_installed, "{printed}");

    let script = repository::root().join("tests/oracles/clients/business.py");
    let mut arguments = vec![script.display().to_string(), folder.path().display().to_string(), ADMIN.to_owned()];
    arguments.extend(cluster.job_managers.iter().map(|member| format!("{}@{}", member.id(), member.rest)));

    let arguments: Vec<&str> = arguments.iter().map(String::as_str).collect();
    python::run(&arguments, b"")?;
    Ok(())
}

#[tokio::test]
async fn two_tenants_are_served_and_billed_through_a_generated_client() -> Result<()> {
    run_business(None).await
}
