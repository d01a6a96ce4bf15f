//! Maps SQL's tables to the host's connectors, and their records to rows.

mod avro_schema;
mod chunk_sink;
mod chunks;
mod connectors;
mod csv;
mod decoder;
mod dialect;
mod encoder;
mod fast_decoder;
mod fields;
mod filter;
mod functions;
mod inference;
mod json;
mod kafka_record;
mod layout;
mod lost_changes;
mod maps;
mod metadata;
mod missing_fields;
mod native;
mod nexmark;
mod notation;
mod nulled;
mod options;
mod ownership;
mod payload;
mod printer;
mod raw;
mod results;
mod row_options;
mod rows;
mod scanner;
mod schema;
mod shared_slot;
mod stamp;
mod table;
mod text;
mod times;
mod units;

pub use connectors::{STORED, check, has_typed_input, ignores_key, lookup, sink, source};
pub use functions::{check_function_type, function};
pub use inference::{Inferred, infer, is_inference_mark, sampling_table};
pub use ownership::give_own_position;
pub use results::results;
pub use row_options::RowOptions;
pub use schema::{columns_of, schema};
pub use shared_slot::shared_source;
pub use stamp::Stamp;
pub use table::{
    ChangelogMode, Column, Decoder, DecoderFactory, Encoder, Endpoint, Projection, Remote, RemoteCodec, Sharing, Sink,
    Source, Table, TableError, Unread,
};
pub use units::{duration_ms, size_bytes};
