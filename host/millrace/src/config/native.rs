//! The options of native mode, and the options that a JobManager passes to the TaskManagers that it starts.

use anyhow::Result;
use millrace_jobmanager::{WORKER_OPTIONS, WorkerOptions};
use millrace_types::Setting;

use super::{Configuration, checks, environment_name};

pub(crate) const DRIVER: &str = "resourcemanager.driver";
pub(crate) const PROCESS_DIR: &str = "resourcemanager.process.dir";
pub(crate) const PROCESS_ENDS: &str = "resourcemanager.process.end-with-jobmanager";

pub(crate) const REPLACES: &str = "resourcemanager.process.replace-jobmanagers";

/// The driver that starts processes on this machine.
pub(crate) const PROCESS_DRIVER: &str = "process";
pub(crate) const KUBERNETES_DRIVER: &str = "kubernetes";
pub(crate) const YARN_DRIVER: &str = "yarn";
/// Users start TaskManagers themselves.
const NO_DRIVER: &str = "none";

pub(super) const OPTIONS: &[Setting<()>] = &[
    Setting::new(
        DRIVER,
        NO_DRIVER,
        "how TaskManagers are started on demand: none, process (local processes, as with --native), kubernetes or yarn",
        |(), value| check_driver(value.0),
    ),
    Setting::new(
        PROCESS_DIR,
        "",
        "process driver: data directory for TaskManagers; defaults to the subdirectory taskmanagers of data.dir",
        checks::TEXT,
    ),
    Setting::new(
        PROCESS_ENDS,
        "false",
        "process driver: whether TaskManagers exit with the JobManager that started them",
        checks::FLAG,
    ),
    Setting::new(
        REPLACES,
        "true",
        "process driver: whether the leader restarts dead JobManagers that share resourcemanager.process.dir",
        checks::FLAG,
    ),
];

fn check_driver(value: &str) -> Result<(), String> {
    let known = [NO_DRIVER, PROCESS_DRIVER, KUBERNETES_DRIVER, YARN_DRIVER];
    if !known.contains(&value) {
        return Err(format!("write one of {}", known.join(", ")));
    }
    Ok(())
}

impl Configuration {
    /// Returns the limits for workers. Does not set the number of slots per worker.
    pub(crate) fn workers(&self) -> Result<WorkerOptions> {
        let mut options = WorkerOptions::default();
        self.apply(WORKER_OPTIONS, &mut options)?;
        Ok(options)
    }

    /// Returns all options that are set as TOML, except the keys in `without`.
    pub(crate) fn to_toml(&self, without: &[&str]) -> String {
        let set = self.values.iter().filter(|(key, _)| !without.contains(key));
        let table: toml::Table =
            set.map(|(&key, (value, _))| (key.to_owned(), toml::Value::String(value.clone()))).collect();
        table.to_string()
    }

    /// Returns the options that are set as environment variables, except secrets and keys that begin as in `without`.
    pub(crate) fn to_public_variables(&self, without: &[&str]) -> Vec<(String, String)> {
        let is_secret = |key: &str| super::OPTIONS.iter().any(|spec| spec.key == key && spec.is_secret);
        let set =
            self.values.iter().filter(|(key, _)| !is_secret(key) && !without.iter().any(|it| key.starts_with(it)));
        set.map(|(key, (value, _))| (environment_name(key), value.clone())).collect()
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "tests")]
    use super::*;

    #[test]
    fn the_options_of_workers_are_validated_and_read() {
        let load = |define: &str| Configuration::load(None, &[define.to_owned()]);
        let configuration = load("slotmanager.number-of-slots.max=7").unwrap();
        assert_eq!(configuration.workers().unwrap().slots_max, 7);
        assert!(load("slotmanager.number-of-slots.max=many").is_err());
        assert!(load("resourcemanager.driver=mesos").is_err());
        assert!(load("resourcemanager.driver=process").is_ok());
    }
}
