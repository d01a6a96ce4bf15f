//! Tells the operator how clients get in: prints the first token.

use millrace_jobmanager::JobManager;

use crate::progress::println_stdout;

/// Lets the first leader create and print an admin's token, unless one exists.
pub(crate) async fn announce(job_manager: &JobManager) {
    let Ok(services) = job_manager.leads().await else { return };
    match services.access.first_token().await {
        Ok(Some(token)) => {
            println_stdout(&format!("Clients need a token. This admin token is not shown again: {token}"));
        }
        Ok(None) => (),
        Err(error) => tracing::error!(%error, "cannot create the initial admin token: restart the process"),
    }
}
