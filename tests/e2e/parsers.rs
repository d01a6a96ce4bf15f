//! Damaged input for the parsers of uploads, requests and frames.

mod jobs;
mod ports;
mod samples;
