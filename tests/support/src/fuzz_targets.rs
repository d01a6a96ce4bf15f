//! Parsers of untrusted bytes, as functions that accept any bytes: cargo-fuzz searches them (`just fuzz`), and a seeded
//! test in each test run feeds them damaged samples.
//!
//! Each function panics if a parser breaks its contract: every accepted value can be encoded again.

use bytes::{Bytes, BytesMut};
use millrace_postgres_calls::{Arguments, Formats, Request, StoredTable, read_reply};
use millrace_postgres_port::Message;
use millrace_storage::{BundleLimits, Manifest, read_bundle};
use millrace_wire::{BatchBuilder, BatchView, Frame, Hello, HelloReply};

/// A function that accepts any bytes.
pub type FuzzTarget = fn(&[u8]);

/// All targets, by name.
pub const TARGETS: [(&str, FuzzTarget); 6] = [
    ("batch", batch),
    ("frame", frame),
    ("bundle", bundle),
    ("manifest", manifest),
    ("postgres-message", postgres_message),
    ("postgres-statement", postgres_statement),
];

/// Parses a batch of rows. An accepted batch must keep its rows in a round trip.
pub fn batch(bytes: &[u8]) {
    let Ok(view) = BatchView::parse(Bytes::copy_from_slice(bytes)) else { return };
    let mut builder = BatchBuilder::new(view.flags());
    builder.append(&view);
    let again = builder.finish_view();
    assert_eq!(view.len(), again.len());
    assert!(view.rows().zip(again.rows()).all(|(a, b)| a == b), "a batch has other rows when it is written again");
}

/// Parses frames of the data plane and its handshake. An accepted frame must encode to the same bytes.
pub fn frame(bytes: &[u8]) {
    let mut rest = Bytes::copy_from_slice(bytes);
    while let Ok(Some((frame, after))) = Frame::decode(rest.clone()) {
        let mut written = BytesMut::new();
        frame.encode(&mut written);
        assert_eq!(written, rest[..rest.len() - after.len()], "a frame is written other than it was read");
        rest = after;
    }
    if let Ok(Some((hello, taken))) = Hello::decode(bytes) {
        let mut written = BytesMut::new();
        hello.encode(&mut written);
        assert_eq!(written, bytes[..taken], "a hello is written other than it was read");
    }
    // Decoding makes a refusal's text readable, so it may differ from the text sent.
    let _ = HelloReply::decode(bytes);
}

/// Parses a bundle, with small limits so that no sample takes long.
pub fn bundle(bytes: &[u8]) {
    const SMALL: u64 = 1024 * 1024;
    let limits = BundleLimits { bundle_bytes_max: SMALL, ..BundleLimits::default() };
    if let Ok(bundle) = read_bundle(Bytes::copy_from_slice(bytes), "fuzz.mrb", &limits) {
        assert!(bytes.len() as u64 <= SMALL);
        let can_run = !bundle.components.is_empty() || bundle.manifest.graph.is_some();
        assert!(can_run, "a bundle without a component or a graph was taken");
    }
}

/// Parses a manifest. An accepted manifest must survive a round trip.
pub fn manifest(bytes: &[u8]) {
    let Ok(manifest) = Manifest::parse(bytes) else { return };
    let Ok(written) = manifest.to_toml() else { panic!("a manifest that was read cannot be written") };
    assert!(Manifest::parse(&written).is_ok_and(|again| again == manifest), "{written}");
}

/// Parses a client's message to the PostgreSQL port. An accepted one must not also be one without its last byte.
pub fn postgres_message(bytes: &[u8]) {
    let Some((tag, body)) = bytes.split_first() else { return };
    let is_accepted = |body| Message::parse(Some(*tag).filter(|tag| *tag != 0), body).is_ok();
    let is_end_unclear = is_accepted(body) && body.split_last().is_some_and(|(_, cut)| is_accepted(cut));

    // The body of CopyData is arbitrary bytes.
    assert!(!is_end_unclear || *tag == b'd', "its end is unclear");
}

struct OneRow;

impl millrace_postgres::Storage for OneRow {
    fn open_tables(&self, _: &[usize]) {}

    fn table_bytes(&self, _: usize) -> u64 {
        0
    }

    fn start_scan(&self, _: u32, _: usize, _: Option<&[millrace_postgres::PrimaryKey]>) {}

    fn rows(&self, _: u32, visit: &mut dyn FnMut(&[u8]) -> bool) {
        visit(br#"{"k":-7,"s":"a\"b","d":"1.50","ts":"2026-03-29T01:30:00Z","a":[1,null]}"#);
    }
}

/// Describes and runs a statement of that port. After a zero byte comes the binary value of its parameters. Both steps must
/// give the same columns.
pub fn postgres_statement(bytes: &[u8]) {
    // The limit of depth is made for optimised Wasm. Unoptimised frames are many times as large.
    const STACK_BYTES: usize = 32 * 1024 * 1024;
    std::thread::scope(|scope| {
        let thread = std::thread::Builder::new().stack_size(STACK_BYTES);
        assert!(thread.spawn_scoped(scope, || describe_and_run(bytes)).is_ok_and(|thread| thread.join().is_ok()));
    });
}

fn describe_and_run(bytes: &[u8]) {
    let mut parts = bytes.splitn(2, |byte| *byte == 0);
    let text = String::from_utf8_lossy(parts.next().unwrap_or_default()).into_owned();
    let schema = "k INT, s STRING, d DECIMAL(5, 2), ts TIMESTAMP_LTZ(3), a ARRAY<INT>".to_owned();
    let tables = [StoredTable { name: "t".to_owned(), schema, key: vec!["k".to_owned()] }];
    let ask = |request: &Request| read_reply(&millrace_postgres::Engine::new(tables.to_vec()).answer(request, &OneRow));
    let request = Request { text, prepared_in_zone: Some("UTC".to_owned()), ..Request::default() };
    let Ok((described, _)) = ask(&request) else { return };
    let values = vec![parts.next().map(Vec::from); described.parameter_types.len()];
    let arguments =
        Arguments { values, formats: Formats(vec![true]), result_formats: Formats(vec![bytes.len() % 2 == 1]) };
    if let Ok((run, _)) =
        ask(&Request { parameter_types: described.parameter_types, arguments: Some(arguments), ..request })
    {
        assert_eq!(run.columns, described.columns);
    }
}
