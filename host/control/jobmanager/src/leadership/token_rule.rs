//! Decides whether the cluster goes on serving without tokens, as the release before tokens did.

use millrace_metadata_core::{Command, TokenRule};

use crate::error::DispatcherError;
use crate::mandates::Mandate;
use crate::options::JobManagerOptions;
use crate::records::Records;

/// Records the rule before the leader serves a request, so that all later leaders follow it.
pub(crate) async fn decide(options: &JobManagerOptions, records: &Records) -> Result<(), DispatcherError> {
    let may_waive = match records.state().token_rule() {
        TokenRule::Undecided => !options.has_credentials && records.metadata().is_from_before_tokens(),
        TokenRule::Waived if options.has_credentials => false,
        TokenRule::Waived | TokenRule::Required => return Ok(()),
    };
    records.write(&Mandate::CLUSTER, Command::DecideTokens { may_waive }).await?;
    Ok(())
}
