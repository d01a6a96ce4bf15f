//! Calls the interface `stored-state` (`sdk/wit/diagnostics`), which describes each function.

use std::sync::Arc;

use millrace_types::{NodeId, SandboxLimits};
use millrace_wire::BatchView;

use crate::bindings::diagnostics::exports::millrace::diagnostics::stored_state as wit;
pub use crate::bindings::diagnostics::exports::millrace::diagnostics::stored_state::{Role, State as StoredStateName};
use crate::builder::{self, BuildInput};
use crate::component::CompiledComponent;
use crate::environment::GuestEnvironment;
use crate::error::{GuestError, GuestErrorKind};
use crate::guest::Guest;
use crate::shared::Shared;

/// An instance that has only run its builder.
pub struct StateReader {
    guest: Guest,
    exports: wit::Guest,
}

impl StateReader {
    pub(crate) async fn open(
        sandbox: &Shared,
        component: &CompiledComponent,
        input: BuildInput<'_>,
        environment: Arc<GuestEnvironment>,
        limits: &SandboxLimits,
    ) -> Result<Option<Self>, GuestError> {
        let Some(indices) = &component.linked().stored_state else { return Ok(None) };
        // A WASI program declares no types to check its JSON state against.
        if component.program().is_some() {
            return Ok(None);
        }

        let (mut guest, instance) = Guest::instantiate(sandbox, component, limits, environment, None).await?;
        builder::build_again(&mut guest, &instance, component, input, None, &sandbox.options.builder).await?;
        guest.begin_operating(limits);
        let loaded = indices.load(&mut guest.store, &instance);
        Ok(guest.loaded(Some(loaded))?.map(|exports| Self { guest, exports }))
    }

    pub fn stored_state(&mut self) -> StoredState<'_> {
        StoredState { guest: &mut self.guest, exports: &self.exports }
    }
}

/// The interface of an instance. After an error the instance cannot be used any more.
pub struct StoredState<'a> {
    pub(crate) guest: &'a mut Guest,
    pub(crate) exports: &'a wit::Guest,
}

/// A change of the records that wait in a window.
#[derive(Clone, Copy)]
pub enum WindowEdit<'a> {
    /// Keeps those whose flag is set.
    Keep(&'a [bool]),
    /// Makes these rows the only contents of each window.
    Replace(&'a BatchView),
    /// Takes one out for good.
    Remove(usize),
}

macro_rules! call {
    ($self:ident, $name:literal, $function:ident($($argument:expr),*)) => {
        call!($self, $name, None, $function($($argument),*))
    };
    ($self:ident, $name:literal, $node:expr, $function:ident($($argument:expr),*)) => {{
        let started = $self.guest.begin($name, $node)?;
        let outcome = started.run_boxed(Box::pin($self.exports.$function(&mut $self.guest.store, $($argument),*))).await;
        $self.guest.end(outcome)
    }};
}

#[allow(clippy::missing_errors_doc, reason = "each call fails if the guest does")]
impl StoredState<'_> {
    pub async fn role_of(&mut self, uid: &str) -> Result<Role, GuestError> {
        let started = self.guest.begin("role-of", None)?;
        let outcome = started.run_boxed(Box::pin(self.exports.call_role_of(&mut self.guest.store, uid))).await;
        self.guest.end(outcome.map(|role| role.map(Ok)))
    }

    pub async fn check_entries(
        &mut self,
        state: &StoredStateName,
        entries: &BatchView,
        will_be_folded: bool,
    ) -> Result<(), GuestError> {
        call!(self, "check-entries", call_check_entries(state, entries.as_bytes(), will_be_folded))
    }

    pub async fn check_keys(&mut self, uid: &str, keys: &BatchView) -> Result<(), GuestError> {
        call!(self, "check-keys", call_check_keys(uid, keys.as_bytes()))
    }

    pub async fn check_input(&mut self, uid: &str, port: u32, batch: &BatchView) -> Result<(), GuestError> {
        call!(self, "check-input", call_check_input(uid, port, batch.as_bytes()))
    }

    pub async fn compare_keys(
        &mut self,
        uid: &str,
        keys: &BatchView,
        batch: &BatchView,
    ) -> Result<Option<String>, GuestError> {
        let difference = call!(self, "compare-keys", call_compare_keys(uid, keys.as_bytes(), batch.as_bytes()))?;
        Ok(Some(difference).filter(|difference| !difference.is_empty()))
    }

    pub async fn fold_waiting(
        &mut self,
        node: NodeId,
        state: &StoredStateName,
        entries: &BatchView,
    ) -> Result<BatchView, GuestError> {
        let bytes = call!(self, "fold-waiting", Some(node), call_fold_waiting(state, entries.as_bytes()))?;
        self.batch(bytes)
    }

    pub async fn mark_inherited(
        &mut self,
        state: &StoredStateName,
        entries: &BatchView,
    ) -> Result<BatchView, GuestError> {
        let bytes = call!(self, "mark-inherited", call_mark_inherited(state, entries.as_bytes()))?;
        self.batch(bytes)
    }

    pub async fn waiting_records(&mut self, state: &StoredStateName, value: &[u8]) -> Result<BatchView, GuestError> {
        let bytes = call!(self, "waiting-records", call_waiting_records(state, value))?;
        self.batch(bytes)
    }

    pub async fn accumulators(&mut self, state: &StoredStateName, value: &[u8]) -> Result<BatchView, GuestError> {
        let bytes = call!(self, "accumulators", call_accumulators(state, value))?;
        self.batch(bytes)
    }

    /// Returns the new value, which is empty if nothing is left.
    pub async fn edit(
        &mut self,
        state: &StoredStateName,
        value: &[u8],
        edit: WindowEdit<'_>,
    ) -> Result<Vec<u8>, GuestError> {
        match edit {
            WindowEdit::Keep(kept) => {
                let kept: Vec<u8> = kept.iter().copied().map(u8::from).collect();
                call!(self, "keep-records", call_keep_records(state, value, &kept))
            }
            WindowEdit::Replace(rows) => {
                call!(self, "replace-records", call_replace_records(state, value, rows.as_bytes()))
            }
            WindowEdit::Remove(index) => {
                call!(self, "remove-record", call_remove_record(state, value, u32::try_from(index).unwrap_or(u32::MAX)))
            }
        }
    }

    fn batch(&mut self, bytes: Vec<u8>) -> Result<BatchView, GuestError> {
        let malformed = |error| format!("the guest returned a malformed batch: {error}");
        BatchView::parse(bytes.into()).map_err(|error| self.guest.reject(GuestErrorKind::Contract, malformed(error)))
    }
}
