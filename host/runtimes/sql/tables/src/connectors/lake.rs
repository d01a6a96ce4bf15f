//! What files and Iceberg share: access to S3, and compression.

use crate::native::{Kind, Mapping, Native};
use crate::options::Options;
use crate::table::TableError;

/// Flink's names, and then Iceberg's.
const S3: &[Mapping<'_>] = &[
    ("s3.endpoint", "s3.endpoint", Kind::Text),
    ("s3.region", "s3.region", Kind::Text),
    ("s3.path.style.access", "s3.path-style", Kind::Flag),
    ("s3.access-key", "s3.access-key", Kind::Secret),
    ("s3.secret-key", "s3.secret-key", Kind::Secret),
    ("s3.session-token", "s3.session-token", Kind::Secret),
    ("s3.role", "s3.role", Kind::Flag),
    ("client.region", "s3.region", Kind::Text),
    ("s3.path-style-access", "s3.path-style", Kind::Flag),
    ("s3.access-key-id", "s3.access-key", Kind::Secret),
    ("s3.secret-access-key", "s3.secret-key", Kind::Secret),
];

pub fn copy_s3(options: &Options<'_>, native: &mut Native) -> Result<(), TableError> {
    native.copy(options, S3)?;
    native.copy_tls(options, "s3.tls")
}

pub fn copy_compression(options: &Options<'_>, key: &str, native: &mut Native) -> Result<(), TableError> {
    let codecs = ["snappy", "gzip", "deflate", "zstd", "zstandard", "none", "null", "uncompressed"];
    let codec = match options.choice(key, &codecs)? {
        None => return Ok(()),
        Some("deflate") => "gzip",
        Some("zstandard") => "zstd",
        Some("null" | "uncompressed") => "none",
        Some(codec) => codec,
    };
    native.set("compression", codec);
    Ok(())
}
