//! Tells the operator how clients get in: prints the first token, or warns that none is needed.

use millrace_jobmanager::JobManager;
use millrace_metadata::MetadataHandle;
use millrace_metadata_core::TokenRule;

use crate::progress::println_stdout;

/// Warns if the cluster waives tokens. Once it requires them, the first leader creates and prints an admin's token,
/// unless one exists.
pub(crate) async fn announce(job_manager: &JobManager, metadata: &MetadataHandle, has_credentials: bool) {
    let mut states = metadata.watch();
    let mut has_warned = has_credentials;
    loop {
        let rule = metadata.state().token_rule();
        if rule == TokenRule::Required {
            break;
        }
        if rule == TokenRule::Waived && !std::mem::replace(&mut has_warned, true) {
            tracing::warn!(
                "this cluster requires no tokens, because its data comes from a release without authentication: \
                 anyone who can connect has admin access. To enable authentication, create the first token with \
                 `millrace token create --role admin`"
            );
        }
        if states.changed().await.is_none() {
            return;
        }
    }
    let Ok(services) = job_manager.leads().await else { return };
    match services.access.first_token().await {
        Ok(Some(token)) => {
            println_stdout(&format!("Clients need a token. This admin token is not shown again: {token}"));
        }
        Ok(None) => (),
        Err(error) => tracing::error!(%error, "cannot create the initial admin token: restart the process"),
    }
}
