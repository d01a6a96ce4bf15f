//! The options for processes of this machine.

use std::path::PathBuf;

#[derive(Debug, Clone)]
pub struct ProcessOptions {
    pub program: PathBuf,
    /// A worker's arguments, except for its addresses, folder and configuration.
    pub arguments: Vec<String>,
    /// The text of a worker's configuration file, in TOML. Workers inherit no options from this process's environment.
    pub configuration: String,
    /// The parent of all workers' folders. JobManagers of one cluster on one machine may share it.
    pub folder: PathBuf,
    /// Whether the workers end when this process ends, even if it is killed.
    pub end_with_this_process: bool,
}
