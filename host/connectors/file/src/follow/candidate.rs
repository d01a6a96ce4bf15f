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
use crate::text::json_syntax::{JsonLayout, is_document, layout_of};
use crate::text::mark::{Fingerprint, MARK_BYTES, Mark};
use crate::text::text_form::TextForm;

/// What programs write after the last element of a JSON array.
const ARRAY_ENDINGS: [&[u8]; 7] = [b"\r\n]\r\n", b"\r\n]", b"\n]\n", b"\n]", b"]\r\n", b"]\n", b"]"];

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
    /// Whether it is an uncompressed JSON array whose elements are the records.
    is_array: bool,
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
        let is_array = codec == Codec::None
            && options.detects_documents()
            && matches!(layout_of(&head, true), Some((JsonLayout::Array, _)));
        Ok(Some(Self { found, own, fingerprint, codec, head, is_array }))
    }

    /// Returns whether the file's own bytes begin with those of a known file.
    pub fn continues(&self, known: &Known) -> Result<bool, ConnectorError> {
        self.own.has(&known.fingerprint).map_err(ConnectorError::io("read", &self.found.path))
    }

    /// Returns whether the file begins with the records of a known file.
    pub fn extends(&self, known: &Known) -> Result<bool, ConnectorError> {
        Ok(self.continues(known)? || self.added_elements(known).is_some())
    }

    /// If the file is a known JSON array that was saved again with further elements, returns where these begin.
    pub fn added_elements(&self, known: &Known) -> Option<Mark> {
        if !self.is_array {
            return None;
        }

        ARRAY_ENDINGS.iter().find_map(|ending| {
            let elements_end = known.planned_to().checked_sub(ending.len() as u64)?;
            let from = elements_end.saturating_sub(MARK_BYTES as u64);
            let count = (elements_end - from) as usize + 1;
            let text = self.own.bytes_at(from, count).ok().filter(|text| text.len() == count)?;
            let elements = text.strip_suffix(b",")?;

            // With its former ending, the text must have the known fingerprint.
            let former = [elements, ending].concat();
            let former_head = if from == 0 { &former } else { &self.head };
            let is_known = known.fingerprint.begins(former_head) && known.fingerprint.end.ends(&former);
            is_known.then(|| Mark::after(elements, elements_end))
        })
    }

    /// Returns whether a split that ends at `end` was the last one of this file when it had `length` bytes.
    pub fn is_last_split(&self, end: u64, length: u64) -> bool {
        let ending_bytes = if self.is_array { ARRAY_ENDINGS[0].len() as u64 } else { 0 };
        (end..=end + ending_bytes).contains(&length)
    }

    /// Returns the fingerprint of a JSON array without its ending.
    fn elements_fingerprint(&self) -> Option<Fingerprint> {
        let count = ARRAY_ENDINGS[0].len();
        let tail = self.own.bytes_at(self.own.length.saturating_sub(count as u64), count).ok()?;
        let ending = ARRAY_ENDINGS.iter().find(|ending| tail.ends_with(ending))?;
        self.own.fingerprint(self.own.length - ending.len() as u64).ok()?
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

        // Without the array's ending, the split can still be read after the file is saved with further elements.
        if self.is_array
            && let Some(fingerprint) = self.elements_fingerprint()
            && fingerprint.end.position > start.position.max(1)
        {
            piece.split.end = fingerprint.end.position;
            piece.split.origin.marks = Some(Marks { start, fingerprint });
        }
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
