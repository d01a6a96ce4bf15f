//! The variables and arguments that a job gives to its guests.

use std::collections::BTreeMap;
use std::fmt;

use millrace_types::{Grants, Timestamp};

/// A job's variables and arguments, with their references to secrets resolved.
#[derive(Default, Clone, PartialEq, Eq)]
pub struct GuestEnvironment {
    pub variables: BTreeMap<String, String>,
    /// Maps a WASI program's own argument, as written, to its resolved text. Other arguments pass unchanged.
    pub arguments: BTreeMap<String, String>,
    /// Outside tasks: the variables that refer to secrets, with stand-in values. They are set only while an application loads.
    pub stand_ins: BTreeMap<String, String>,
    /// What the wall clock shows while an application loads.
    pub deployed_at: Option<Timestamp>,
}

impl GuestEnvironment {
    /// Returns all variables of a guest. The job's own replace granted ones, and both replace the defaults.
    pub(crate) fn all_variables(&self, defaults: &[(&str, &str)], grants: &Grants) -> Vec<(String, String)> {
        let mut variables: Vec<_> = defaults.iter().map(|&(name, value)| (name.to_owned(), value.to_owned())).collect();

        for name in &grants.env {
            if let Ok(value) = std::env::var(name) {
                variables.retain(|(earlier, _)| earlier != name);
                variables.push((name.clone(), value));
            }
        }

        variables.retain(|(name, _)| !self.variables.contains_key(name));
        variables.extend(self.variables.clone());
        variables
    }

    /// Returns the variables of an application that is loading.
    pub(crate) fn variables_while_loading(&self, grants: &Grants) -> Vec<(String, String)> {
        let mut variables: BTreeMap<_, _> = self.all_variables(&[], grants).into_iter().collect();
        variables.extend(self.stand_ins.clone());
        variables.into_iter().collect()
    }

    /// Resolves the arguments in a program's command line, which begins with the program's name.
    pub(crate) fn command_line(&self, written: &[String]) -> Vec<String> {
        let mut words = written.to_vec();
        for argument in words.iter_mut().skip(1) {
            if let Some(resolved) = self.arguments.get(argument.as_str()) {
                argument.clone_from(resolved);
            }
        }
        words
    }
}

/// Leaves out the values, which may be secret.
impl fmt::Debug for GuestEnvironment {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("GuestEnvironment").field("variables", &self.variables.keys()).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pair(name: &str, value: &str) -> (String, String) {
        (name.to_owned(), value.to_owned())
    }

    #[test]
    fn own_variables_replace_granted_ones_which_replace_defaults() {
        let grants = Grants { env: ["PATH".to_owned()].into(), ..Grants::default() };
        let defaults = [("A", "default"), ("PATH", "default")];

        let mut environment = GuestEnvironment::default();
        let granted = pair("PATH", &std::env::var("PATH").unwrap());
        assert_eq!(environment.all_variables(&defaults, &grants), [pair("A", "default"), granted]);

        let own = [pair("A", ""), pair("PATH", "secret")];
        environment.variables = own.clone().into();
        assert_eq!(environment.all_variables(&defaults, &grants), own);
        assert!(!format!("{environment:?}").contains("secret"));
    }

    #[test]
    fn only_whole_arguments_are_replaced_and_only_once() {
        let arguments = [pair("a", "b"), pair("b", "c")].into();
        let environment = GuestEnvironment { arguments, ..GuestEnvironment::default() };
        assert_eq!(environment.command_line(&["a", "a", "ab"].map(str::to_owned)), ["a", "b", "ab"]);
    }
}
