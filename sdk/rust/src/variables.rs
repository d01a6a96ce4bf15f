//! The job's environment variables. `std::env` finds none on the target `wasm32-unknown-unknown`.

use std::cell::RefCell;
use std::collections::BTreeMap;

/// Where variables are looked up.
#[allow(dead_code, reason = "which variants are used depends on the target and the features")]
pub(crate) enum Lookup {
    Environment,
    /// The code runs outside tasks, too, where it has to give the same result.
    Forbidden,
    Captured(BTreeMap<String, String>),
}

thread_local! {
    static LOOKUP: RefCell<Lookup> = const { RefCell::new(Lookup::Environment) };
}

/// Changes the lookup until it is dropped.
pub(crate) struct LookupScope;

impl LookupScope {
    pub(crate) fn enter(lookup: Lookup) -> Self {
        LOOKUP.set(lookup);
        Self
    }
}

impl Drop for LookupScope {
    fn drop(&mut self) {
        LOOKUP.set(Lookup::Environment);
    }
}

/// Returns an environment variable of the job, or in a native test, of the process. Each call asks the host, so keep
/// the result, for example in a `LazyLock`.
///
/// # Errors
/// If it is called by the builder, or while a [`Source`](crate::Source) lists its splits.
#[cfg(feature = "variables")]
pub fn variable(name: &str) -> crate::error::Result<Option<String>> {
    LOOKUP.with_borrow(|lookup| match lookup {
        #[cfg(target_arch = "wasm32")]
        Lookup::Environment => {
            let mut variables = wasip2::cli::environment::get_environment().into_iter();
            Ok(variables.find(|(known, _)| known == name).map(|(_, value)| value))
        }
        #[cfg(not(target_arch = "wasm32"))]
        Lookup::Environment => Ok(std::env::var(name).ok()),
        Lookup::Captured(variables) => Ok(variables.get(name).cloned()),
        Lookup::Forbidden => Err(crate::error::Error::msg(format_args!(
            "the environment variable {name} is not available while the graph is built or splits are listed: read it \
             inside an operator's function, or pass the value as an argument"
        ))),
    })
}
