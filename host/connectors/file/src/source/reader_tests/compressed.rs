//! Compressed input.

use millrace_connector_api::ConnectorError;

use super::{Case, fields, gzip, texts, zstd};

/// `id,name\n1,ann\n` as compressed by the program `zstd`.
const PEOPLE_ZSTD: &[u8] = b"\x28\xb5\x2f\xfd\x24\x0e\x71\x00\x00id,name\n1,ann\n\x53\x15\x84\xd9";

/// A skippable frame, which other programs may put between two frames.
const SKIPPED_FRAME: &[u8] = b"\x50\x2a\x4d\x18\x03\x00\x00\x00abc";

/// Compresses a file.
type Compress = fn(&[u8]) -> Vec<u8>;

#[test]
fn all_members_are_read_and_every_offset_can_be_gone_on_from() {
    let gzipped = [gzip(b"one\ntw"), gzip(b""), gzip(b"o\r\n\nfour"), vec![0; 70_000]].concat();
    let zstandard = [&zstd(b"one\ntw")[..], SKIPPED_FRAME, &zstd(b""), &zstd(b"o\r\n\nfour"), SKIPPED_FRAME].concat();
    let expected = [&b"one"[..], b"two", b"", b"four"].map(<[u8]>::to_vec);
    for (name, content, options) in [
        ("t.gz", &gzipped, r#", "split-size": 3"#),
        ("t", &gzipped, r#", "compression": "gzip""#),
        ("t.ZST", &zstandard, r#", "split-size": 3"#),
        ("t", &zstandard, r#", "compression": "zstd""#),
    ] {
        for (chunk_bytes, max_bytes) in [(1, 1), (5, 1), (1 << 16, 1), (1 << 16, 1 << 16)] {
            let case = Case::new(name, content, options).sized(chunk_bytes, max_bytes);
            assert_eq!(case.splits().unwrap().len(), 1);
            case.check(&expected).unwrap();
        }
    }
}

#[test]
fn compressed_csv_has_its_header_read_on_resumption() {
    let content = gzip("k,v\n1,\"on\ne\"\n2,two\n3,three\n".as_bytes());
    for header in [true, false] {
        let options = format!(r#", "format": "csv", "multiline": true, "header": {header}"#);
        let case = Case::new("t.gz", &content, &options).sized(3, 1);
        let rows = case.read().unwrap();
        case.check(&rows).unwrap();
        let mut expected = vec![["k", "v"], ["1", "on\ne"], ["2", "two"], ["3", "three"]];
        expected.drain(..usize::from(header));
        assert_eq!(fields(&rows), expected);
    }
}

#[test]
fn what_zstd_writes_is_read() {
    let case = Case::new("t.csv.zst", PEOPLE_ZSTD, r#", "format": "csv""#);
    assert_eq!(fields(&case.read().unwrap()), [["1", "ann"]]);
    let long = "a line that is much like the others\n".repeat(20_000);
    assert_eq!(Case::new("t.zst", &zstd(long.as_bytes()), "").read().unwrap().len(), 20_000);
}

#[test]
fn a_truncated_file_is_an_error_wherever_it_ends() {
    let compressors: [(&str, Compress); 2] = [("t.gz", gzip), ("t.zst", zstd)];
    for (name, compress) in compressors {
        let first = compress(b"one\ntwo\n");
        let second = compress(b"three\n");
        let whole = [&first[..], &second].concat();
        for length in 1..whole.len() {
            let result = Case::new(name, &whole[..length], "").read();
            if length == first.len() {
                assert_eq!(texts(&result.unwrap()), ["one", "two"]);
            } else {
                assert!(
                    matches!(result, Err(ConnectorError::Compression { .. })),
                    "{name}: {length} of {}",
                    whole.len()
                );
            }
        }
    }
}

#[test]
fn what_is_not_what_it_is_said_to_be_is_refused_with_a_remedy() {
    let damaged = |mut bytes: Vec<u8>, checksum_from_end: usize| {
        let at = bytes.len() - checksum_from_end;
        bytes[at] ^= 1;
        bytes
    };
    let mut tar = vec![0; 512];
    tar[257..265].copy_from_slice(b"ustar  \0");
    for (name, content, options, remedy) in [
        ("t.gz", b"plain\n".to_vec(), "", "\"compression\" to \"none\""),
        ("t.gz", damaged(gzip(b"one\ntwo\n"), 8), "", "gzip -t"),
        ("t.zst", damaged(PEOPLE_ZSTD.to_vec(), 4), "", "zstd -t"),
        ("t.gz", [gzip(b"one\n"), b"garbage".to_vec()].concat(), "", "gzip -t"),
        ("t", gzip(b"one\n"), "", "\"compression\" to \"gzip\""),
        ("t.gz", gzip(b"one\n"), r#", "compression": "none""#, "\"compression\" to \"gzip\""),
        ("t", PEOPLE_ZSTD.to_vec(), "", "\"compression\" to \"zstd\""),
        ("t.bz2", b"BZh91AY&SY\xa9\xf9".to_vec(), "", "bunzip2"),
        ("t.xz", b"\xfd7zXZ\0\0".to_vec(), "", "unxz"),
        ("t.zip", b"PK\x03\x04\x14\0".to_vec(), "", "unpack it first"),
        ("t.tar.gz", gzip(&tar), "", "unpack it first"),
    ] {
        let error = Case::new(name, &content, options).read().unwrap_err();
        assert!(error.remedy().unwrap().contains(remedy), "{name} {options}: {error}");
    }
}

#[test]
fn zeros_in_place_of_a_member_are_damage() {
    let content = [gzip(b"a\n"), vec![0; 22], gzip(b"c\n")].concat();
    let error = Case::new("t.gz", &content, "").read().unwrap_err().to_string();
    assert!(error.contains("zeros"), "{error}");
}
