//! A file that a scan has opened to find out which known file it is. All functions block.

use std::io::ErrorKind;

use millrace_connector_api::{ConnectorError, FileRoots};

use super::known::Known;
use super::planning::Piece;
use crate::file_system::listing::is_missing;
use crate::file_system::stamp::FoundFile;
use crate::source::options::FileSourceOptions;
use crate::source::split::Marks;
use crate::text::compression::Codec;
use crate::text::content::Content;
use crate::text::json_syntax::is_document;
use crate::text::mark::{Fingerprint, MARK_BYTES, Mark};
use crate::text::text_form::TextForm;

/// An open file that is not empty.
pub struct Candidate {
    pub found: FoundFile,
    /// The file's own bytes.
    own: Content,
    /// The fingerprint of all of them.
    pub fingerprint: Fingerprint,
    pub codec: Codec,
    /// The first decompressed bytes.
    pub head: Vec<u8>,
}

impl Candidate {
    /// Opens a file. Returns `None` if it is empty, or has been replaced since it was listed: the next scan decides.
    pub fn open(
        listed: &FoundFile,
        options: &FileSourceOptions,
        roots: &FileRoots,
    ) -> Result<Option<Self>, ConnectorError> {
        let (own, found) = match Content::open(&listed.path, roots) {
            Err(error) if is_missing(&error) => return Ok(None),
            opened => opened?,
        };
        if own.length == 0 || found.inode() != listed.inode() {
            return Ok(None);
        }
        let failed = || ConnectorError::io("read", &listed.path);
        // Taken before any comparison: if the file still has an earlier fingerprint then, this one extends it.
        let Some(fingerprint) = own.fingerprint(own.length).map_err(failed())? else { return Ok(None) };
        let codec = options.codec(listed.named_codec);
        let head = own.with_codec(codec).bytes_at(0, MARK_BYTES).map_err(failed())?;
        let found = FoundFile { named_codec: listed.named_codec, ..found };
        Ok(Some(Self { found, own, fingerprint, codec, head }))
    }

    /// Returns whether the file's own bytes begin with those of a known file.
    pub fn continues(&self, known: &Known) -> Result<bool, ConnectorError> {
        self.own.has(&known.fingerprint).map_err(ConnectorError::io("read", &self.found.path))
    }

    /// Returns whether the decompressed bytes begin with those of a known file.
    pub fn contains(&self, known: &Known) -> Result<bool, ConnectorError> {
        self.content().has(&known.fingerprint).map_err(ConnectorError::io("read", &self.found.path))
    }

    /// Returns the file from a position on.
    pub fn piece(&self, start: Mark, options: &FileSourceOptions) -> Piece {
        let mut piece = Piece::of_file(&self.found, options);
        piece.is_sequential |= TextForm::of_head(&self.head, None).encoding.is_some();
        piece.is_sequential |= options.detects_documents() && is_document(&self.head);
        piece.split.start = start.position;
        piece.split.origin.marks = Some(Marks { start, fingerprint: self.fingerprint });
        piece
    }

    pub fn content(&self) -> Content {
        self.own.with_codec(self.codec)
    }

    /// Returns the number of decompressed bytes, or `None` if the file is damaged.
    pub fn content_length(&self) -> Option<u64> {
        self.content().measure().ok().map(|measured| measured.bytes)
    }
}

/// Returns whether an error says that this process may not read a file.
pub fn is_forbidden(error: &ConnectorError) -> bool {
    matches!(error, ConnectorError::Io { source, .. } if source.kind() == ErrorKind::PermissionDenied)
}
