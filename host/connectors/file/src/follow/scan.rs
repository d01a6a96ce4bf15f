//! Lists the splits of files that are followed.

use bytes::Bytes;
use millrace_connector_api::{ConnectorError, FileRoots, Listing};

use super::corrected::{by_file, plan_corrected};
use super::known::Seen;
use super::monitor::scan;
use super::planning::{Piece, cut};
use crate::file_system::listing::{Need, list_files};
use crate::source::options::FileSourceOptions;
use crate::source::split::{FileSplit, unreadable};

/// Returns the splits. A monitoring source returns only the splits added since the scan that produced `seen`.
/// `unfinished` has the splits and offsets of a checkpoint that was just restored.
pub fn enumerate(
    options: &FileSourceOptions,
    seen: Option<&[u8]>,
    unfinished: &[(Bytes, Bytes)],
    parallelism: u32,
    roots: &FileRoots,
    now_ms: i64,
) -> Result<Listing, ConnectorError> {
    let (pieces, seen) = if options.monitor_interval.is_none() {
        let files = list_files(&options.paths, roots, options.need())?;
        (files.iter().map(|file| Piece::of_file(file, options)).collect(), Seen::Paths(options.paths.clone()))
    } else {
        let files = list_files(&options.paths, roots, if seen.is_some() { Need::Nothing } else { Need::Paths })?;
        let mut before = match seen.map(Seen::decode).transpose()? {
            None => Vec::new(),
            Some(Seen::Files(known)) => known,
            Some(other) => return Err(unreadable(other)),
        };
        let mut pieces = plan_corrected(&by_file(unfinished)?, &mut before, options, roots, now_ms);
        let (new, after) = scan(files, before, options, roots, now_ms)?;
        pieces.extend(new);
        (pieces, Seen::Files(after))
    };
    let splits = cut(pieces, options, parallelism, roots)?.iter().map(FileSplit::encode).collect::<Result<_, _>>()?;
    Ok(Listing { splits, seen: Some(seen.encode(options, roots)?) })
}
