//! S3, Parquet, Avro and Iceberg, against a real server and against PyArrow, PyIceberg, DuckDB and fastavro.

mod cluster;
mod exactly_once;
mod formats;
mod harness;
mod iceberg;
mod in_s3;
mod interleavings;
mod job;
mod matrix;
mod outages;
mod refusals;
mod replicas;
mod specification;
mod tenants;
mod typed_rows;
mod upserts;
