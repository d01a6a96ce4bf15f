//! Detects binary files by their first bytes. Naming the file type helps the user more than a UTF-8 error does.

use std::path::Path;

use crate::ConnectorError;

/// A file type: signature offset, signature, description and remedy.
type Kind = (usize, &'static [u8], &'static str, &'static str);

const KINDS: [Kind; 11] = [
    (0, b"\x1f\x8b", "compressed with gzip", "set \"compression\" to \"gzip\", or end its name with .gz"),
    (0, b"\x28\xb5\x2f\xfd", "compressed with zstd", "set \"compression\" to \"zstd\", or end its name with .zst"),
    (4, b"1AY&SY", "compressed with bzip2", "decompress it first, with `bunzip2`"),
    (0, b"\xfd7zXZ\0", "compressed with xz", "decompress it first, with `unxz`"),
    (0, b"\x04\x22\x4d\x18", "compressed with lz4", "decompress it first, with `unlz4`"),
    (0, b"7z\xbc\xaf\x27\x1c", "a compressed archive of 7-Zip", "unpack it first"),
    (0, b"PK\x03\x04", "a compressed zip archive", "unpack it first; if it is an Excel workbook, save it as CSV"),
    (257, b"ustar\0", "a tar archive", "unpack it first"),
    (257, b"ustar  \0", "a tar archive", "unpack it first"),
    (0, b"PAR1\x15", "a Parquet file", "export it as CSV or JSON lines"),
    (0, b"\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1", "a legacy Microsoft Office document", "save it as CSV"),
];

/// Fails if a file that begins with these bytes is not text.
pub fn check_is_text(path: &Path, head: &[u8]) -> Result<(), ConnectorError> {
    let refuse = |what, remedy| Err(ConnectorError::NotText { path: path.display().to_string(), what, remedy });
    let has = |kind: &&Kind| head.get(kind.0..).is_some_and(|rest| rest.starts_with(kind.1));
    if let Some((_, _, what, remedy)) = KINDS.iter().find(has) {
        return refuse(what, remedy);
    }
    // Detects UTF-16 by the zero byte in each ASCII character. UTF-8 validation would accept those bytes.
    match head.first_chunk().map(|first: &[u8; 4]| first.map(|byte| byte == 0)) {
        Some([false, true, false, true]) => {
            refuse("UTF-16 without a byte order mark", "convert it with `iconv -f UTF-16LE -t UTF-8`")
        }
        Some([true, false, true, false]) => {
            refuse("UTF-16 without a byte order mark", "convert it with `iconv -f UTF-16BE -t UTF-8`")
        }
        _ => Ok(()),
    }
}
