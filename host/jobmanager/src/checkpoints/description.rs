//! The content of a checkpoint's `_metadata`. Users keep savepoints, so it is untrusted input.

use std::collections::BTreeMap;

use bytes::Bytes;
use millrace_job_core::CompletedCheckpoint;
use millrace_types::{JobId, MAX_PARALLELISM_LIMIT, TenantId};
use serde::{Deserialize, Serialize};

/// The content of a `_metadata` file.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Description {
    /// The tenant that wrote it.
    pub(crate) tenant: TenantId,
    pub(crate) job: JobId,
    pub(crate) checkpoint: CompletedCheckpoint,
}

/// The inputs that growing sources have listed, by operator uid. The description's format has no field for these
/// inputs, so they follow it in the file. Files of earlier releases end after the description.
type SeenInput = BTreeMap<String, Bytes>;

impl Description {
    pub(crate) fn encode(&self) -> Result<Vec<u8>, postcard::Error> {
        let operators = self.checkpoint.operators.iter();
        let seen = operators.filter_map(|(uid, state)| Some((uid.clone(), state.source.as_ref()?.seen.clone()?)));
        postcard::to_extend(&seen.collect::<SeenInput>(), postcard::to_stdvec(self)?)
    }

    pub(crate) fn decode(payload: &[u8]) -> Result<Self, String> {
        let unreadable = |error: postcard::Error| error.to_string();
        let (mut description, rest) = postcard::take_from_bytes::<Self>(payload).map_err(unreadable)?;
        let seen = if rest.is_empty() { SeenInput::new() } else { postcard::from_bytes(rest).map_err(unreadable)? };
        for (uid, seen) in seen {
            let state = description.checkpoint.operators.get_mut(&uid).and_then(|state| state.source.as_mut());
            state.ok_or("it lists input of an operator that is no source")?.seen = Some(seen);
        }
        // A job takes these numbers over, and allocates by them.
        let CompletedCheckpoint { operators, figures, .. } = &description.checkpoint;
        let of_operators = operators.values().flat_map(|state| [state.parallelism, state.max_parallelism]);
        match of_operators.chain(figures.values().map(|vertex| vertex.parallelism)).max() {
            Some(highest) if highest > MAX_PARALLELISM_LIMIT => {
                Err(format!("it has {highest} subtasks or key groups, but the limit is {MAX_PARALLELISM_LIMIT}"))
            }
            _ => Ok(description),
        }
    }
}
