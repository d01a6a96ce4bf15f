//! Tests of uploads that contain source instead of Wasm.

use millrace_storage::{Bundle, BundleError, BundleLimits, EMPTY_COMPONENT, Runtime, read_bundle};

use crate::support::{bundle, read, zip_of};

const PROJECT: &str = "application = { name = 'shop', version = '1', entry = 'shop' }
[components.shop]
path = 'shop.wasm'
runtime = 'javascript'
files = ['target/app.js']
";

fn file_names(bundle: &Bundle, component: &str) -> Vec<String> {
    let names = bundle.hand_made.as_ref().unwrap().files[component].keys();
    names.filter(|name| !name.starts_with(".millrace/")).cloned().collect()
}

#[test]
fn a_single_file_becomes_the_entry_file_of_a_thin_component() {
    let limits = BundleLimits::default();
    for (file_name, runtime, entry_file) in [
        ("orders.py", Runtime::Python, "app.py"),
        ("orders.mjs", Runtime::Javascript, "app.js"),
        ("orders.ts", Runtime::Javascript, "app.ts"),
    ] {
        let read = read_bundle("source".into(), file_name, &limits).unwrap();
        assert_eq!(read.manifest.components["orders"].runtime, Some(runtime));
        assert_eq!(read.components["orders"].bytes, EMPTY_COMPONENT);
        assert_eq!(file_names(&read, "orders"), [entry_file]);
    }

    let stored = read_bundle(bundle().into(), "app.py", &limits).unwrap();
    assert_eq!(stored.hand_made, None);
}

#[test]
fn a_zipped_folder_needs_no_manifest() {
    let paths = ["shop/app.py", "shop/lib/app.py", "shop/.prices", "shop/.git/HEAD", "shop/lib/__pycache__/app.pyc"];
    let zipped = read(zip_of(&paths.map(|path| (path, b"".as_slice())))).unwrap();
    assert_eq!(file_names(&zipped, "upload"), [".prices", "app.py", "lib/app.py"]);

    assert_eq!(read(zip_of(&[("app.py", b""), ("app.js", b"")])).unwrap_err(), BundleError::TwoLanguages);
}

#[test]
fn the_entry_files_of_aws_lambda_count_only_without_one_of_ours() {
    let runtime_of = |paths: &[&str]| {
        let files: Vec<_> = paths.iter().map(|path| (*path, b"".as_slice())).collect();
        read(zip_of(&files)).unwrap().manifest.components["upload"].runtime
    };

    assert_eq!(runtime_of(&["lambda_function.py"]), Some(Runtime::Python));
    assert_eq!(runtime_of(&["function/index.mjs"]), Some(Runtime::Javascript));
    assert_eq!(runtime_of(&["lambda_function.py", "app.js"]), Some(Runtime::Javascript));
}

#[test]
fn only_javascript_keeps_the_packages_of_npm() {
    let zipped = |entry_file| {
        let paths = [entry_file, "node_modules/zod/index.js", "node_modules/.bin/tsc"];
        file_names(&read(zip_of(&paths.map(|path| (path, b"".as_slice())))).unwrap(), "upload")
    };
    assert_eq!(zipped("app.ts"), ["app.ts", "node_modules/zod/index.js"]);
    assert_eq!(zipped("app.py"), ["app.py"]);
}

#[test]
fn a_python_application_may_carry_a_typescript_file() {
    let zipped = read(zip_of(&[("app.py", b""), ("app.ts", b"")])).unwrap();
    assert_eq!(zipped.manifest.components["upload"].runtime, Some(Runtime::Python));
}

#[test]
fn a_zipped_project_keeps_its_settings() {
    let project = |manifest: &str| read(zip_of(&[("millrace.toml", manifest.as_bytes()), ("app.js", b"")]));

    let files = project(PROJECT).unwrap().hand_made.unwrap().files;
    assert_eq!(
        files["shop"][".millrace/settings.json"],
        br#"{"edition":null,"hasExactValues":false,"readsFiles":false}"#
    );

    let error = project(&format!("{PROJECT}locales = ['de']")).unwrap_err();
    assert!(error.to_string().contains("run `millrace build`"), "{error}");
}
