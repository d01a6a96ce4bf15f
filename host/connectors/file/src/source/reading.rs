//! Opens the files of splits, with the settings that all splits of a source share.

use std::sync::Arc;

use millrace_connector_api::{ConnectorError, FileRoots, blocking};

use super::appended::longer_version;
use super::options::FileSourceOptions;
use super::split::FileSplit;
use crate::file_system::stamp::FoundFile;
use crate::file_system::{FileSystems, Found, Watched};
use crate::follow::locate::locate;
use crate::format::Piece;
use crate::text::content::{Content, Store};
use crate::text::input::{Guard, Input, Located};

/// A file up to this size is read with one request, in bytes.
const SMALL_FILE_BYTES: u64 = 1024 * 1024;

/// How a source's files are read.
#[derive(Clone)]
pub struct Reading {
    pub options: Arc<FileSourceOptions>,
    pub roots: FileRoots,
    pub systems: FileSystems,
    /// Size of a read, in bytes.
    pub chunk_bytes: usize,
}

impl Reading {
    /// Opens the text of a split.
    pub async fn open(&self, split: &FileSplit) -> Result<Input, ConnectorError> {
        let (split, reading) = (split.clone(), self.clone());
        blocking(move || Input::open(&split, reading.locate(&split)?, &reading.options)).await
    }

    fn locate(&self, split: &FileSplit) -> Result<Located, ConnectorError> {
        let Some(file) = &split.once else { return locate(split, &self.options, &self.roots) };
        let longer = longer_version(&self.systems, split)?;
        let (piece, input) = self.piece(longer.as_ref().unwrap_or(file), split.start..split.end)?;
        let FileSplit { stamp, codec: named_codec, .. } = *split;
        Ok(Located {
            found: FoundFile { path: split.path().to_owned(), named_codec, stamp, changed_ns: 0, born_ns: None },
            content: Content { store: Store::Once(piece), codec: self.options.codec(named_codec), length: file.bytes },
            guard: Guard::Version(input),
            is_compressed_copy: false,
            is_short_copy: false,
        })
    }

    /// Opens a file that is written once. Blocks.
    pub fn piece(&self, file: &Found, range: std::ops::Range<u64>) -> Result<(Piece, Arc<Watched>), ConnectorError> {
        let mut input = self.systems.of(&file.path).open(file)?;
        if file.bytes <= SMALL_FILE_BYTES {
            input = Arc::new(input.read_at(0, file.bytes as usize)?);
        }
        let input = Arc::new(Watched::new(input));
        Ok((Piece { input: input.clone(), path: file.path.clone(), bytes: file.bytes, range }, input))
    }
}
