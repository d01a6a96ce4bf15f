//! Gathers a script and its variables from the component's files and the run's arguments, and plans it.

use millrace::{Args, Error, Result};
use sql_planner::{File, Options, Script, SqlError};

use crate::literals::{self, error_at, variables};

/// The only option of a run that a builder can set.
pub(crate) const JOB_NAME: &str = "pipeline.name";

/// The value of all variables while a project is built. It is a valid path, name, number and duration.
const GUESSED_VALUE: &str = "1";

pub(crate) struct Input {
    pub(crate) files: Vec<File>,
    options: Options,
    /// Whether the script is the component's files. No client then reads its description before a run.
    is_project: bool,
    /// The variables of the script that have no value.
    unset: Vec<String>,
}

impl Input {
    pub(crate) fn read(args: &Args, attached: Vec<(String, Vec<u8>)>) -> Result<Self> {
        // Asking only for what was given keeps these names out of the message about an unknown argument.
        let is_given = |name: &str| args.given().any(|(given, _)| given == name);
        let own = |name: &str| if is_given(name) { args.get::<String>(name) } else { Ok(None) };
        let mut files = Vec::new();
        for (name, content) in attached.into_iter().filter(|(name, _)| name.ends_with(".sql")) {
            let text = str::from_utf8(&content).map_err(|_| Error::msg(format_args!("{name} is not UTF-8")))?;
            files.push(File { text: text.trim_start_matches('\u{feff}').to_owned(), name });
        }
        let is_project = !files.is_empty();
        let name = own("sql.name")?.unwrap_or_else(|| "statement".to_owned());
        for (name, text) in [("declarations".to_owned(), own("sql.declarations")?), (name, own("sql.statement")?)] {
            // An upgrade from a statement to a project keeps the job's arguments.
            files.extend(text.filter(|_| !is_project).map(|text| File { name, text }));
        }
        let mut options = Options { folder: own("sql.folder")?, ..Options::default() };
        options.input_owner = own("sql.input-owner")?;
        options.continues = is_given("sql.declarations") && !is_project;
        if let Some(json) = own("sql.catalog")?.filter(|_| !is_project) {
            options.catalog =
                Some(serde_json::from_str(&json).map_err(|_| Error::msg("--sql.catalog cannot be read"))?);
        }
        if let Some(json) = own("sql.schemas")? {
            options.schemas = serde_json::from_str(&json).map_err(|_| Error::msg("--sql.schemas cannot be read"))?;
        }
        if let Some(json) = own("sql.sample")? {
            options.sample = serde_json::from_str(&json).map_err(|_| Error::msg("--sql.sample cannot be read"))?;
        }
        own("sql.idle-timeout-ms")?;
        if is_given("sql.statement") {
            // A shell passes all its variables with each statement.
            args.given().filter(|(_, value)| value.is_some()).try_for_each(|(name, _)| args.all(name).map(drop))?;
        }
        let guesses = is_given("sql.guess-variables") && args.has("sql.guess-variables")?;
        let mut unset = Vec::new();
        for name in literals::all(&files).iter().flat_map(|literal| variables(&literal.text)) {
            match args.get(name)?.or_else(|| guesses.then(|| GUESSED_VALUE.to_owned())) {
                Some(_) if options.variables.iter().any(|(known, _)| known == name) => {}
                Some(value) => options.variables.push((name.to_owned(), value)),
                None => unset.push(name.to_owned()),
            }
        }
        Ok(Self { files, options, is_project, unset })
    }

    /// Returns the name of the last file, without its folder.
    pub(crate) fn name(&self) -> &str {
        self.files.last().and_then(|file| file.name.rsplit('/').next()).unwrap_or_default()
    }

    pub(crate) fn plan(&self) -> Result<Script, SqlError> {
        if let Some(name) = self.unset.first().filter(|_| self.is_project) {
            return Err(self.lacks(name, &format!("-- --{name} VALUE")));
        }
        let script = sql_planner::plan(&self.files, &self.options)?;
        // Elsewhere in a statement it is ordinary text, as in Flink.
        if let Some(name) = script.paths.iter().flat_map(|path| variables(path)).next() {
            return Err(self.lacks(name, &format!("--var {name}=VALUE")));
        }
        if let Some((key, value)) = script.job_options.iter().find(|(key, _)| self.is_project && key != JOB_NAME) {
            let message = format!(
                "a bundle cannot set job options; remove this SET, and pass -D '{key}={value}' to `millrace run`, or \
                 put the option into the file for `millrace apply`"
            );
            return Err(error_at(&self.files, key, message));
        }
        Ok(script)
    }

    fn lacks(&self, name: &str, argument: &str) -> SqlError {
        error_at(&self.files, &format!("${{{name}}}"), format!("the variable {name} has no value: pass {argument}"))
    }
}
