//! Calls an application's functions, which run in another component or in a test process.

use std::collections::BTreeMap;
use std::rc::Rc;

use millrace::host::Host;
use millrace::{Error, Result};

use crate::settings::Settings;

/// The language-specific part of an SDK. It holds the application's functions and calls them for many records at once.
/// All texts are JSON.
pub trait Layer: 'static {
    /// Runs the builder and returns its [`Plan`](crate::plan::Plan).
    fn build(&self, context: &str) -> Result<String, String>;

    /// Returns the files embedded in the component, by name. For an interpreted language, they hold the application.
    fn files(&self) -> BTreeMap<String, String> {
        BTreeMap::new()
    }

    fn settings(&self) -> Settings {
        Settings::default()
    }

    /// Names the host whose states the next call may ask for. A component has only one, which its services import.
    fn use_host(&self, _host: &Rc<dyn Host>) {}

    /// Calls a function. Its input and output depend on the kind of step: see [`crate::functions`].
    fn call(&self, function: u32, input: &str) -> Result<String, String>;
}

/// A function of an application.
#[derive(Clone)]
pub(crate) struct Function {
    pub layer: Rc<dyn Layer>,
    pub number: u32,
    /// Maximum number of records in one call. Only tests lower it.
    pub batch: usize,
}

impl Function {
    /// Calls the function. An error holds the language's own report: the exception and its location.
    pub fn call(&self, input: &str) -> Result<String> {
        self.layer.call(self.number, input).map_err(Error::msg)
    }

    /// Calls the function where the SDK has no place for an error. The message of the panic becomes the task's failure.
    pub fn call_or_panic<T>(&self, input: &str, read: impl FnOnce(String) -> Result<T>) -> T {
        self.call(input).and_then(read).unwrap_or_else(|error| std::panic::panic_any(error.to_string()))
    }
}
