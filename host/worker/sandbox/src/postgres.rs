//! Runs the PostgreSQL query engine, whose interface is `host/runtimes/postgres-query/wit/query.wit`.

use std::sync::Arc;

use millrace_types::SandboxLimits;

use crate::bindings::postgres::exports::millrace::postgres::engine;
use crate::component::CompiledComponent;
use crate::error::{GuestError, GuestErrorKind};
use crate::guest::Guest;
use crate::postgres_storage::PostgresStorage;
use crate::shared::Shared;

/// An instance of the query engine. After a call fails or its future is dropped, every further call fails.
pub struct PostgresInstance {
    guest: Guest,
    engine: engine::Guest,
}

impl PostgresInstance {
    pub(crate) async fn open(
        sandbox: &Shared,
        component: &CompiledComponent,
        limits: &SandboxLimits,
    ) -> Result<Self, GuestError> {
        let (mut guest, instance) = Guest::instantiate(sandbox, component, limits, Arc::default(), None).await?;

        let indices = engine::GuestIndices::new(&component.linked().instance);
        let loaded = indices.and_then(|indices| indices.load(&mut guest.store, &instance));
        let engine = loaded.map_err(|error| guest.reject(GuestErrorKind::Contract, format!("{error:#}")))?;

        guest.begin_operating(limits);
        Ok(Self { guest, engine })
    }

    /// Answers one statement. `storage` is dropped when the call ends, so an idle instance retains no snapshot.
    ///
    /// # Errors
    /// If the engine traps or exceeds a limit, `storage` fails, or an argument is not the expected JSON.
    pub async fn answer(
        &mut self,
        request: &str,
        tables: &str,
        storage: Box<dyn PostgresStorage>,
    ) -> Result<Vec<u8>, GuestError> {
        // An instance outlives the statement that has opened it.
        self.guest.store.data().limiter.account().move_to_current_work();
        let started = self.guest.begin("answer", None)?;

        self.guest.store.data_mut().postgres_storage = Some(storage);
        let call = self.engine.call_answer(&mut self.guest.store, request, tables);
        let outcome = started.run_boxed(Box::pin(call)).await;
        self.guest.store.data_mut().postgres_storage = None;

        self.guest.end(outcome)
    }

    /// Returns whether further calls can succeed.
    pub fn is_alive(&self) -> bool {
        self.guest.is_alive()
    }

    /// Returns the size of the instance's linear memory.
    pub fn memory_bytes(&self) -> u64 {
        self.guest.store.data().limiter.memory_bytes()
    }
}
