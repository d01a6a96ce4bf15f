//! The settings that all split readers of a source share.

use std::sync::Arc;

use millrace_connector_api::{ConnectorError, FileRoots, blocking};

use super::input::Input;
use super::locate::locate;
use super::options::FileSourceOptions;
use super::split::FileSplit;

/// How a source's files are read.
#[derive(Clone)]
pub struct Reading {
    pub options: Arc<FileSourceOptions>,
    pub roots: FileRoots,
    /// Size of a read, in bytes.
    pub chunk_bytes: usize,
}

impl Reading {
    /// Opens the file of a split.
    pub async fn open(&self, split: &FileSplit) -> Result<Input, ConnectorError> {
        let split = split.clone();
        let Self { options, roots, .. } = self.clone();
        blocking(move || Input::open(&split, locate(&split, &options, &roots)?, &options)).await
    }
}
