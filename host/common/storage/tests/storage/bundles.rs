//! Valid bundles.

use std::collections::BTreeMap;

use bytes::Bytes;
use millrace_storage::{BundleError, BundleLimits, Manifest, digest_of, read_bundle, write_bundle};

use crate::support::{MANIFEST, bundle, component, components, read, zip_of};

#[test]
fn a_bundle_is_read_as_it_was_written() {
    let bytes = bundle();
    let read = read(bytes.clone()).unwrap();
    assert_eq!(read.manifest, Manifest::parse(MANIFEST).unwrap());
    assert_eq!(read.digest, digest_of(&bytes));
    assert_eq!(read.bytes, bytes);
    let found: BTreeMap<String, Bytes> =
        read.components.iter().map(|(name, component)| (name.clone(), component.bytes.clone())).collect();
    assert_eq!(found, components());
    assert!(read.components.values().all(|component| component.digest == digest_of(&component.bytes)));
}

#[test]
fn the_same_input_gives_the_same_bytes() {
    assert_eq!(bundle(), bundle());
    // The digest depends on neither the date nor the machine. If a new version of the zip crate changes it, tell users
    // that the same sources now produce a different digest.
    let empty = r#"
        application = { name = "empty", version = "1" }
        graph.nodes.numbers.native-source.connector = "datagen"
    "#;
    let bytes = write_bundle(&Manifest::parse(empty).unwrap(), &BTreeMap::new()).unwrap();
    let now = digest_of(&bytes).to_string();
    assert_eq!(now, "23aa8d145b54c056156b6f85e5b19fdf173a930d4ac17ac9f4f38cc19624eea3");
}

#[test]
fn a_bare_component_is_a_bundle_of_one() {
    let bytes = component(3);
    let read = |file_name: &str| read_bundle(bytes.clone(), file_name, &BundleLimits::default()).unwrap();
    let bundle = read("folder/word count.wasm");
    assert_eq!(bundle.manifest.application.name, "word_count");
    assert_eq!(bundle.manifest.application.entry.as_deref(), Some("word_count"));
    assert_eq!(bundle.components["word_count"].bytes, bytes);
    assert_eq!(bundle.digest, digest_of(&bytes));
    assert_eq!(Manifest::parse(&bundle.manifest.to_toml().unwrap()).unwrap(), bundle.manifest);
    for (file_name, expected) in [("", "component"), (".wasm", "component"), ("ü.wasm", "_"), ("a.b", "a_b")] {
        assert_eq!(read(file_name).manifest.application.name, expected, "{file_name}");
    }
}

#[test]
fn folders_in_a_zip_are_passed_over() {
    let main = component(1);
    let splitter = component(2);
    let files: [(&str, &[u8]); 4] =
        [("lib/", b""), ("lib/splitter.wasm", &splitter), ("millrace.toml", MANIFEST.as_bytes()), ("main.wasm", &main)];
    assert_eq!(read(zip_of(&files)).unwrap().components.len(), 2);
}

#[test]
fn what_is_written_has_to_be_complete() {
    let manifest = Manifest::parse(MANIFEST).unwrap();
    let mut missing = components();
    missing.remove("main");
    assert!(matches!(write_bundle(&manifest, &missing), Err(BundleError::MissingComponent { .. })));
    let mut foreign = components();
    foreign.insert("other".to_owned(), component(3));
    assert!(matches!(write_bundle(&manifest, &foreign), Err(BundleError::UnknownComponent { .. })));
    let mut script = components();
    script.insert("main".to_owned(), Bytes::from_static(b"export default"));
    assert!(matches!(write_bundle(&manifest, &script), Err(BundleError::NotWasm { .. })));
}

#[test]
fn a_hand_made_zip_gives_each_component_its_listed_files() {
    let manifest = MANIFEST.replace("\"main.wasm\"", "\"main.wasm\"\nfiles = [\"./a.txt\", \"data/\", \"data/b\"]")
        + "folder = \"lib\"\nfiles = [\".\"]";
    let code = component(1);
    let entries: [(&str, &[u8]); 7] = [
        ("millrace.toml", manifest.as_bytes()),
        ("main.wasm", &code),
        ("lib/splitter.wasm", &code),
        ("lib/c", b"c"),
        ("a.txt", b"a"),
        ("data/b", b"b"),
        ("data/.DS_Store", b""),
    ];

    for (prefix, separator) in [("", "/"), ("./", "/"), ("my app/", "/"), ("app/", "\\")] {
        let paths = entries.map(|(path, _)| format!("{prefix}{path}").replace('/', separator));
        let mut zipped: Vec<_> = paths.iter().map(String::as_str).zip(entries.map(|(_, content)| content)).collect();
        zipped.push(("__MACOSX/._a.txt", b""));

        let found = read(zip_of(&zipped)).unwrap().hand_made.unwrap();
        let expected = r#"{"main": {"a.txt": [97], "data/b": [98]}, "splitter": {"c": [99]}}"#;
        assert_eq!(format!("{:?}", found.files), expected, "{prefix}");
        assert_eq!(found.skipped.len(), 2);
    }

    assert_eq!(read(zip_of(&entries[..3])).unwrap().hand_made, None);

    let mut with_unlisted = entries.to_vec();
    with_unlisted.push(("database", b""));
    assert_eq!(read(zip_of(&with_unlisted)).unwrap_err(), BundleError::UnknownFile { path: "database".to_owned() });
}

#[test]
fn a_written_bundle_is_never_taken_for_a_zip_bomb() {
    let mut sparse = component(1).to_vec();
    sparse.resize(2 << 20, 0);
    let mut components = components();
    components.insert("main".to_owned(), sparse.into());

    let written = write_bundle(&Manifest::parse(MANIFEST).unwrap(), &components).unwrap();
    assert_eq!(read(written).unwrap().components["main"].bytes.len(), 2 << 20);
}
