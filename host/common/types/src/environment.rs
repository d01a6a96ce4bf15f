//! The environment of a job's code, as it is stored and sent. It refers to secrets by name, and never has their values.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::time::Timestamp;

/// What a job's code sees of its surroundings. Tasks replace `${secret:NAME}` in the texts before they pass them on.
#[derive(Debug, Clone, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct JobEnvironment {
    /// Environment variables, by name.
    pub variables: BTreeMap<String, String>,
    /// The arguments of WASI programs that refer to secrets. Jobs of earlier releases list none, so their arguments
    /// keep their meaning.
    pub secret_arguments: BTreeSet<String>,
    /// When this code, with these arguments and variables, was first deployed. The clock shows this time while a Python or
    /// JavaScript application loads, so that all its instances compute the same values.
    #[serde(default)]
    pub deployed_at: Option<Timestamp>,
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
