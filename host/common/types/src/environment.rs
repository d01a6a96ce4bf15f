//! The environment of a job's code, as it is stored and sent. It refers to secrets by name, and never has their values.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

/// The texts of a job in which tasks replace `${secret:NAME}` before they pass them to its code.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct JobEnvironment {
    /// Environment variables, by name.
    pub variables: BTreeMap<String, String>,
    /// The arguments of WASI programs that refer to secrets. Jobs of earlier releases list none, so their arguments
    /// keep their meaning.
    pub secret_arguments: BTreeSet<String>,
}

impl JobEnvironment {
    /// Returns the values of the variables, and the arguments.
    pub fn texts(&self) -> impl Iterator<Item = &String> {
        self.variables.values().chain(&self.secret_arguments)
    }

    /// Returns the total size of all names and texts.
    pub fn bytes(&self) -> usize {
        self.variables.keys().chain(self.texts()).map(String::len).sum()
    }
}
