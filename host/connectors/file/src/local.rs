//! The `file` connector: its options, and what it does with local text. It reads such files in splits while they grow
//! and are rotated, and writes them as part files. The crate `connector-lake` adds S3 and the other formats.

mod candidate;
mod compression;
mod content;
mod corrected;
mod csv_layout;
mod foreign;
mod input;
mod known;
mod lines;
mod listing;
mod locate;
mod mark;
mod monitor;
mod moved;
mod options;
mod originals;
mod part_commit;
mod part_name;
mod part_writer;
mod planning;
mod reader;
#[cfg(test)]
mod reader_tests;
mod reading;
mod records;
mod revision;
mod s3_options;
mod sink;
mod sink_options;
#[cfg(test)]
mod sink_tests;
mod source;
mod split;
mod split_reader;
mod stamp;
mod text_form;
mod unread;
mod waiting;

pub use compression::Codec;
pub use csv_layout::CsvLayout;
pub use listing::{Need, check_paths, is_glob, list_files};
pub use options::{FileFormat, FileSourceOptions, LostFiles};
pub use part_commit::{commit_restored, sync_folder};
pub use records::Records;
pub use s3_options::{S3_SCHEME, S3Options};
pub use sink::FileSinkPlan;
pub use sink_options::{FileSinkOptions, SinkCompression, SinkFormat};
pub use source::FileSourcePlan;
pub use stamp::{FileStamp, FoundFile};

/// Size of a read, in bytes. Reads are big, so that switching to a blocking thread costs little.
const CHUNK_BYTES: usize = 512 * 1024;
