//! The job's environment variables.

use std::cell::RefCell;
use std::collections::BTreeMap;

use millrace::{Error, Result};
use serde_json::{Value, json};
use wasip2::cli::environment::get_environment;

thread_local! {
    /// The variables with which the application has loaded. `None` before the first call of [`changed`].
    static LOADED_WITH: RefCell<Option<BTreeMap<String, String>>> = const { RefCell::new(None) };
}

/// Returns the variables, for a language that gets them only after its builder has run.
///
/// Fails if the builder has missed a variable, because the application would silently continue with its default.
pub fn all(read_by_builder: &[String]) -> Result<Value> {
    let variables = get_environment();
    if let Some((name, _)) = variables.iter().find(|(name, _)| read_by_builder.contains(name)) {
        return Err(Error::msg(format_args!(
            "the application read the environment variable {name} while it was loading or building its graph, before \
             variables are set: read it inside an operator's function, or pass the value as an argument"
        )));
    }
    Ok(json!(variables))
}

/// Returns all variables at the first call, and then how they differ from those. This is for a runtime that gets variables
/// while it loads.
///
/// The runtime asks before it loads the application, and again before the first record. In between, a test or preview
/// removes the stand-ins for secrets.
pub fn changed() -> Result<Value> {
    let current: BTreeMap<_, _> = get_environment().into_iter().collect();
    let Some(earlier) = LOADED_WITH.with_borrow(Clone::clone) else {
        LOADED_WITH.set(Some(current.clone()));
        return Ok(json!(Vec::from_iter(current)));
    };

    if let Some(name) = current.keys().find(|name| !earlier.contains_key(*name)) {
        return Err(Error::msg(format_args!(
            "the environment variable {name} was not set while the application loaded, because this cluster is older \
             than the bundle's runtime: upgrade the cluster, or build the bundle with the cluster's release"
        )));
    }

    let changed = earlier.iter().filter(|(name, value)| current.get(*name) != Some(value));
    Ok(changed.map(|(name, _)| json!([name, current.get(name)])).collect())
}
