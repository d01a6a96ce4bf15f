//! Detects binary files by their first bytes. Naming the file type helps the user more than a UTF-8 error does.

use std::path::Path;

use encoding_rs::{Encoding, UTF_16BE, UTF_16LE};
use millrace_connector_api::ConnectorError;

/// A file type: signature offset, signature, description and remedy.
type Kind = (usize, &'static [u8], &'static str, &'static str);

const KINDS: [Kind; 26] = [
    (0, b"\x1f\x8b", "compressed with gzip", "set \"compression\" to \"gzip\", or end its name with .gz"),
    (0, b"\x28\xb5\x2f\xfd", "compressed with zstd", "set \"compression\" to \"zstd\", or end its name with .zst"),
    (4, b"1AY&SY", "compressed with bzip2", "decompress it first, with `bunzip2`"),
    (4, b"\x17rE8P\x90", "compressed with bzip2", "decompress it first, with `bunzip2`"),
    (0, b"\xfd7zXZ\0", "compressed with xz", "decompress it first, with `unxz`"),
    (0, b"\x04\x22\x4d\x18", "compressed with lz4", "decompress it first, with `unlz4`"),
    (0, b"\x02\x21\x4c\x18", "compressed with lz4", "decompress it first, with `unlz4`"),
    // `pzstd` begins with a skippable frame.
    (0, b"\x50\x2a\x4d\x18", "compressed with zstd", "set \"compression\" to \"zstd\", or end its name with .zst"),
    (0, b"\x5d\0\0", "compressed with lzma", "decompress it first, with `unlzma`"),
    (0, b"LZIP\x01", "compressed with lzip", "decompress it first, with `lzip -d`"),
    (0, b"\x89LZO\0", "compressed with lzop", "decompress it first, with `lzop -d`"),
    (0, b"\x1f\x9d", "compressed with compress", "decompress it first, with `uncompress`"),
    (0, b"\xff\x06\0\0sNaPpY", "compressed with Snappy", "decompress it first"),
    (0, b"\x82SNAPPY\0", "compressed with Snappy", "decompress it first"),
    (0, b"Rar!\x1a\x07", "a compressed RAR archive", "unpack it first"),
    (0, b"PK\x05\x06", "a compressed zip archive", "unpack it first"),
    (0, b"7z\xbc\xaf\x27\x1c", "a compressed 7-Zip archive", "unpack it first"),
    (0, b"PK\x03\x04", "a compressed zip archive", "unpack it first; if it is an Excel workbook, save it as CSV"),
    (257, b"ustar\0", "a tar archive", "unpack it first"),
    (257, b"ustar  \0", "a tar archive", "unpack it first"),
    (0, b"PAR1\x15", "a Parquet file", "set \"format\" to \"parquet\""),
    (0, b"Obj\x01", "an Avro file", "set \"format\" to \"avro\""),
    (0, b"SQLite format 3\0", "an SQLite database", "export it as CSV or JSON lines"),
    (0, b"\xff\xfe\0\0", "UTF-32", "convert it with `iconv -f UTF-32 -t UTF-8`"),
    (0, b"\0\0\xfe\xff", "UTF-32", "convert it with `iconv -f UTF-32 -t UTF-8`"),
    (0, b"\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1", "a legacy Microsoft Office document", "save it as CSV"),
];

/// Compressions without a reliable signature: extension and description.
const EXTENSIONS: [(&str, &str); 4] = [
    ("br", "compressed with Brotli"),
    ("deflate", "compressed with zlib"),
    ("snappy", "compressed with Snappy"),
    ("lz4", "compressed with lz4"),
];

/// Returns whether first bytes are not those of a text. Their last character may be incomplete.
fn is_binary(head: &[u8]) -> bool {
    head.iter().any(|byte| *byte < b'\t') || std::str::from_utf8(head).is_err_and(|error| error.error_len().is_some())
}

/// Fails if a file that begins with these bytes is not text.
pub fn check_is_text(path: &Path, head: &[u8], encoding: Option<&Encoding>) -> Result<(), ConnectorError> {
    let refuse = |what, remedy| Err(ConnectorError::NotText { path: path.display().to_string(), what, remedy });
    let has = |kind: &&Kind| head.get(kind.0..).is_some_and(|rest| rest.starts_with(kind.1));
    if let Some((_, _, what, remedy)) = KINDS.iter().find(has) {
        return refuse(what, remedy);
    }
    // A text may begin like zlib data.
    if matches!(head, [0x78, 0x01 | 0x5e | 0x9c | 0xda, ..]) && is_binary(head) {
        return refuse("compressed with zlib", "decompress it first, with `pigz -dz`");
    }
    let is_named = |kind: &&(&str, &str)| path.extension().is_some_and(|found| found.eq_ignore_ascii_case(kind.0));
    if let Some((_, what)) = EXTENSIONS.iter().find(is_named).filter(|_| is_binary(head)) {
        return refuse(what, "decompress it first");
    }
    // Detects UTF-16 by the zero byte in each ASCII character. UTF-8 validation would accept those bytes.
    match head.first_chunk().map(|first: &[u8; 4]| first.map(|byte| byte == 0)) {
        Some([false, true, false, true]) if encoding != Some(UTF_16LE) => refuse(
            "UTF-16 without a byte order mark",
            "set \"charset\" (SQL: 'csv.charset', 'json.charset' or 'raw.charset') to UTF-16LE",
        ),
        Some([true, false, true, false]) if encoding != Some(UTF_16BE) => refuse(
            "UTF-16 without a byte order mark",
            "set \"charset\" (SQL: 'csv.charset', 'json.charset' or 'raw.charset') to UTF-16BE",
        ),
        _ => Ok(()),
    }
}
