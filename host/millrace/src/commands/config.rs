//! `millrace config`: the effective configuration.

use anyhow::Result;
use millrace_jobmanager::{RUN_OPTIONS, run_option_keys};
use millrace_types::Setting;

use crate::cli::Config;
use crate::config::{Configuration, OPTIONS};
use crate::progress::println_stdout;

pub(crate) fn run(options: &Config) -> Result<()> {
    let configuration = Configuration::load(options.config.config.as_deref(), &options.config.define)?;
    for spec in OPTIONS.iter() {
        if options.describe {
            println_stdout(&format!("# {}", spec.description));
        }
        let text = serde_json::to_string(configuration.shown(spec))?;
        let assignment = format!("{} = {text}", spec.key);
        println_stdout(&format!("{assignment:<56} # {}", configuration.origin(spec.key)));
    }
    if options.describe {
        println_stdout("");
        println_stdout("# Options for a single job (`millrace run -D KEY=VALUE`):");
        for key in run_option_keys() {
            let description = Setting::find(RUN_OPTIONS, key).map_or("as above", |option| option.description);
            println_stdout(&format!("# {key}: {description}"));
        }
    }
    Ok(())
}
