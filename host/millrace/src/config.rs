//! The configuration of a process, from a TOML file, environment variables `MILLRACE_…`, `-D` and flags, in order of
//! increasing precedence.
//!
//! Options have Flink's names if Flink has them. Invariants: an unknown key is an error that names the key and the
//! nearest known one; values are validated when they are read, not when they are first used; every option in
//! [`OPTIONS`] is used somewhere.

mod checks;
mod lists;
mod native;
mod options;
pub(crate) mod platforms;
mod sandbox;
mod security;
mod tls;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, anyhow};
use millrace_jobmanager::{CHECKPOINT_OPTIONS, CheckpointOptions, RESTART_OPTIONS, RestartOptions, SchedulerOptions};
use millrace_storage::{StorageLocation, parse_toml};
use millrace_types::{OptionError, OptionValue, Setting, suggestion};

pub(crate) use lists::{origins, parse_definitions, split_folders, split_roots};
pub(crate) use native::{DRIVER, KUBERNETES_DRIVER, PROCESS_DIR, PROCESS_DRIVER, PROCESS_ENDS, REPLACES, YARN_DRIVER};
// A glob import, so that a new option needs no line here.
pub(crate) use options::*;
pub(crate) use sandbox::{COMPILE_CACHE, COMPILE_PREPARE};
pub(crate) use security::{CHOSEN_LENGTH_MIN, is_loopback};

/// The effective options.
#[derive(Debug, Clone)]
pub(crate) struct Configuration {
    values: BTreeMap<&'static str, (String, String)>,
    /// The file that options were read from.
    file: Option<PathBuf>,
}

impl Configuration {
    /// Reads the file, the environment and `-D`, and validates every value.
    pub(crate) fn load(file: Option<&Path>, define: &[String]) -> Result<Self> {
        let mut configuration = Self { values: BTreeMap::new(), file: file.map(Path::to_owned) };
        if let Some(path) = file {
            let file = std::fs::read(path).with_context(|| format!("cannot read {}", path.display()))?;
            let table = parse_toml(&file).map_err(|what| anyhow!("{} is not valid TOML: {what}", path.display()))?;
            let mut flat = Vec::new();
            flatten("", &toml::Value::Table(table), &mut flat);
            for (key, value) in flat {
                configuration.set(&key, value, &format!("the file {}", path.display()))?;
            }
        }
        for key in OPTIONS.iter().map(|spec| spec.key) {
            let name = environment_name(key);
            if let Some(value) = std::env::var(&name).ok().filter(|value| !is_service_link(&name, value)) {
                configuration.set(key, value, &format!("the environment variable {name}"))?;
            }
        }
        for (key, value) in parse_definitions(define)? {
            configuration.set(&key, value, "-D")?;
        }
        Ok(configuration)
    }

    /// Validates and sets an option.
    pub(crate) fn set(&mut self, key: &str, value: String, origin: &str) -> Result<()> {
        let spec = OPTIONS.iter().find(|spec| spec.key == key).ok_or_else(|| {
            let known = suggestion(key, OPTIONS.iter().map(|spec| spec.key));
            let hint = known.map_or_else(|| ":".to_owned(), |known| format!("; did you mean \"{known}\"?"));
            anyhow!(
                "{origin} sets \"{key}\", which is not an option{hint} `millrace config --describe` lists all options"
            )
        })?;
        (spec.check)(&value).map_err(|error| match error {
            OptionError::Invalid { value, what, .. } => anyhow!("{origin} sets {key} to \"{value}\": {what}"),
            other => other.into(),
        })?;
        self.values.insert(spec.key, (value, origin.to_owned()));
        Ok(())
    }

    /// Returns an option's value as text.
    pub(crate) fn text(&self, key: &'static str) -> &str {
        let default = || OPTIONS.iter().find(|spec| spec.key == key).map_or("", |spec| spec.default);
        self.values.get(key).map_or_else(default, |(value, _)| value.as_str())
    }

    /// Returns an option's value for display, with secrets hidden.
    pub(crate) fn shown(&self, spec: &ListedOption) -> &str {
        let text = self.text(spec.key);
        if spec.is_secret && !text.is_empty() { "******" } else { text }
    }

    /// Returns all options for display, by name.
    pub(crate) fn all_shown(&self) -> Vec<(String, String)> {
        OPTIONS.iter().map(|spec| (spec.key.to_owned(), self.shown(spec).to_owned())).collect()
    }

    /// Returns where an option was set.
    pub(crate) fn origin(&self, key: &'static str) -> &str {
        self.values.get(key).map_or("default", |(_, origin)| origin.as_str())
    }

    /// Returns whether an option was set, even if to its default.
    pub(crate) fn is_set(&self, key: &'static str) -> bool {
        self.values.contains_key(key)
    }

    fn parsed<V>(&self, key: &'static str, parse: impl FnOnce(OptionValue<'_>) -> Result<V, String>) -> Result<V> {
        parse(OptionValue(self.text(key))).map_err(|what| anyhow!("{key}: {what}"))
    }

    /// Returns an option that is a number.
    pub(crate) fn count(&self, key: &'static str) -> Result<u32> {
        self.parsed(key, |value| value.count())
    }

    /// Returns an option that is true or false, if it is set.
    pub(crate) fn flag(&self, key: &'static str) -> Result<Option<bool>> {
        self.parsed(key, |value| value.optional(OptionValue::flag))
    }

    /// Returns an option that is an amount of memory, in bytes.
    pub(crate) fn bytes(&self, key: &'static str) -> Result<u64> {
        self.parsed(key, |value| value.bytes())
    }

    /// Returns an option that is a URL, if it is set.
    pub(crate) fn url(&self, key: &'static str) -> Result<Option<String>> {
        self.parsed(key, |value| value.optional(OptionValue::http_url))
    }

    /// Returns the location that an option names, if it is set. Relative paths begin at the working directory.
    pub(crate) fn location(&self, key: &'static str) -> Result<Option<StorageLocation>> {
        let text = self.text(key);
        if text.is_empty() {
            return Ok(None);
        }
        if text.contains(':') {
            return StorageLocation::parse(text).context(key).map(Some);
        }
        Ok(Some(StorageLocation::Local(std::path::absolute(text).context(key)?)))
    }

    /// Returns the files and folders that hold secrets, or options that may be secret.
    pub(crate) fn private_paths(&self) -> Vec<PathBuf> {
        let keys = [SECRETS_DIR, PROCESS_DIR].into_iter().chain(tls::KEYSTORES);
        let stated = keys.map(|key| self.text(key)).filter(|path| !path.is_empty()).map(PathBuf::from);
        stated.chain(self.file.clone()).chain(self.yarn_folder().ok().map(|folder| folder.private())).collect()
    }

    /// Stores the values of these options, or their defaults.
    pub(crate) fn apply<T>(&self, settings: &[Setting<T>], options: &mut T) -> Result<()> {
        for setting in settings {
            setting.set(options, self.text(setting.key))?;
        }
        Ok(())
    }

    /// Returns the options of the restart strategies, after checking that they are consistent.
    pub(crate) fn restart(&self) -> Result<RestartOptions> {
        let mut options = RestartOptions::default();
        self.apply(RESTART_OPTIONS, &mut options)?;
        options.strategy(false)?;
        Ok(options)
    }

    /// Returns the options of the scheduler.
    pub(crate) fn scheduler(&self) -> Result<SchedulerOptions> {
        let mut options = SchedulerOptions::default();
        for key in SchedulerOptions::keys() {
            options.set(key, self.text(key))?;
        }
        Ok(options)
    }

    /// Returns the options of checkpoints, after checking that they are consistent.
    pub(crate) fn checkpoints(&self) -> Result<CheckpointOptions> {
        let mut options = CheckpointOptions::default();
        self.apply(CHECKPOINT_OPTIONS, &mut options)?;
        options.check()?;
        Ok(options)
    }

    /// Returns an option that is a duration, in milliseconds.
    pub(crate) fn duration_ms(&self, key: &'static str) -> Result<u64> {
        self.parsed(key, |value| value.duration_ms())
    }
}

/// Returns the environment variable of an option: `MILLRACE_REST_UPLOAD_SIZE_MAX` for `rest.upload.size-max`.
fn environment_name(key: &str) -> String {
    let mut name = String::from("MILLRACE_");
    name.extend(key.chars().map(|c| if c.is_ascii_alphanumeric() { c.to_ascii_uppercase() } else { '_' }));
    name
}

/// Returns whether Kubernetes has set a variable. It gives each pod `NAME_PORT=tcp://ADDRESS:PORT` for every Service of
/// its namespace, so a Service `millrace-rest` looks like the option `rest.port`.
fn is_service_link(name: &str, value: &str) -> bool {
    name.ends_with("_PORT") && ["tcp://", "udp://", "sctp://"].iter().any(|scheme| value.starts_with(scheme))
}

fn flatten(prefix: &str, value: &toml::Value, out: &mut Vec<(String, String)>) {
    match value {
        toml::Value::Table(table) => {
            for (key, value) in table {
                let key = if prefix.is_empty() { key.clone() } else { format!("{prefix}.{key}") };
                flatten(&key, value, out);
            }
        }
        toml::Value::String(text) => out.push((prefix.to_owned(), text.clone())),
        other => out.push((prefix.to_owned(), other.to_string())),
    }
}

#[cfg(test)]
mod messages;
#[cfg(test)]
mod tests;
