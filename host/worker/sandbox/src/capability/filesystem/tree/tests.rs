//! Tests of the tree, which compare `/tmp` with the operating system's files.

use std::fs;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use millrace_types::SandboxLimits;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use wasmtime::ResourceLimiter;

use super::{OpenOptions, Tree, joined};
use crate::capability::filesystem::inode::{ENTRIES_MAX, ENTRY_BYTES, FileError};
use crate::limiter::{Limiter, Refusal};

const CREATE: OpenOptions =
    OpenOptions { create: true, write: true, exclusive: false, truncate: false, directory: false };

/// Returns a tree in which each attached file contains its name.
fn attached(names: &[&'static str]) -> Tree {
    Tree::read_only(Some(Arc::new(names.iter().map(|&name| (name.to_owned(), Bytes::from(name))).collect())))
}

fn limiter() -> Limiter {
    Limiter::new(&SandboxLimits::default(), Arc::default())
}

fn list(tree: &Tree, folder: &str) -> Vec<String> {
    std::iter::successors(tree.entry_after(folder, ""), |last| tree.entry_after(folder, last)).collect()
}

fn read(tree: &Tree, path: &str) -> Vec<u8> {
    tree.find(path).unwrap().read_from(0, <[u8]>::to_vec)
}

#[test]
fn a_folder_lists_each_entry_once_and_no_path_leaves_the_root() {
    let tree = attached(&["a.py", "a/b/c", "a/b/d", "a/e", "a0", "usr/own"]);
    assert_eq!(list(&tree, ""), ["a.py", "a/", "a0", "usr/"]);
    assert_eq!(list(&tree, "a"), ["b/", "e"]);
    assert_eq!(list(&tree, "usr"), ["own", "share/"]);

    assert!(tree.find("a/b").unwrap().is_folder() && tree.find("a/c").is_err());
    assert_eq!(read(&tree, &joined("a/b", "../../../../a/./e")), b"a/e");
    assert!(read(&tree, "usr/share/zoneinfo/Europe/Berlin").starts_with(b"TZif"));
    assert!(tree.find("etc/passwd").is_err());
}

#[test]
fn without_tmp_nothing_can_be_created() {
    for mut tree in [attached(&[]), attached(&["tmp"]).with_tmp(limiter().account())] {
        assert!(!list(&tree, "").contains(&"tmp/".to_owned()));
        assert_eq!(tree.open("tmp/a", CREATE).err(), Some(FileError::ReadOnly));
        assert_eq!(tree.create_folder("tmp"), Err(FileError::ReadOnly));
    }
}

#[test]
fn attached_files_below_tmp_stay_as_they_are() {
    let mut tree = attached(&["tmp/data/model"]).with_tmp(limiter().account());
    tree.open("tmp/data/own", CREATE).unwrap();
    assert_eq!(list(&tree, ""), ["tmp/", "usr/"]);
    assert_eq!(list(&tree, "tmp/data"), ["model", "own"]);

    for outcome in [
        tree.open("tmp/data/model", CREATE).map(drop),
        tree.remove_file("tmp/data/model"),
        tree.rename("tmp/data/own", "tmp/data/model"),
        tree.rename("tmp/data", "tmp/other"),
        tree.rename("tmp/data/own", "own"),
        tree.remove_folder("tmp"),
        tree.create_folder("tmp2"),
    ] {
        assert_eq!(outcome, Err(FileError::ReadOnly));
    }
    assert_eq!(read(&tree, "tmp/data/model"), b"tmp/data/model");
}

#[test]
fn a_file_counts_as_memory_until_it_is_removed_and_closed() {
    let limits =
        SandboxLimits { memory_bytes_max: 40_000, tenant_memory_bytes_max: 50_000, ..SandboxLimits::default() };
    let tenant_bytes = Arc::new(AtomicU64::new(0));
    let mut limiter = Limiter::new(&limits, Arc::clone(&tenant_bytes));
    let mut tree = attached(&[]).with_tmp(limiter.account());
    assert_eq!(limiter.memory_bytes(), 0);

    let file = Arc::clone(tree.open("tmp/a", CREATE).unwrap().writable().unwrap());
    for offset in [10_000, u64::MAX] {
        assert_eq!(file.write_at(offset, b"x"), Err(FileError::NoSpace));
        assert_eq!(limiter.take_refusal(), Some(Refusal::TmpBytes { limit_bytes: 10_000 }));
    }

    file.set_size(5_000 - ENTRY_BYTES).unwrap();
    tree.remove_file("tmp/a").unwrap();
    assert!(!limiter.memory_growing(0, 35_001, None).unwrap());

    // Other instances take the rest of the quota.
    tenant_bytes.fetch_add(45_000, Ordering::Relaxed);
    assert_eq!(file.set_size(5_000), Err(FileError::NoSpace));
    assert!(limiter.was_crowded_out());

    drop(file);
    assert_eq!(tenant_bytes.load(Ordering::Relaxed), 45_000);
}

#[test]
fn entries_and_paths_are_limited() {
    let mut tree = attached(&[]).with_tmp(limiter().account());
    for number in 0..ENTRIES_MAX {
        tree.create_folder(&format!("tmp/{number}")).unwrap();
    }
    assert_eq!(tree.create_folder("tmp/more"), Err(FileError::NoSpace));

    let long = "n".repeat(600);
    tree.remove_folder("tmp/0").unwrap();
    tree.create_folder(&format!("tmp/1/{long}")).unwrap();
    assert_eq!(tree.rename("tmp/1", &format!("tmp/{long}")), Err(FileError::NameTooLong));
}

fn assert_same(tree: &Tree, root: &Path, path: &str) {
    let real = root.join(path);
    if !tree.find(path).unwrap().is_folder() {
        assert_eq!(read(tree, path), fs::read(real).unwrap(), "{path}");
        return;
    }

    let entries = list(tree, path);
    assert_eq!(entries.len(), fs::read_dir(real).unwrap().count(), "{path}");
    for entry in entries {
        assert_same(tree, root, &joined(path, &entry));
    }
}

#[test]
fn random_changes_have_the_same_effect_as_on_real_files() {
    let paths = ["tmp/a", "tmp/a.b", "tmp/a0", "tmp/a/a", "tmp/a/b", "tmp/a0/a", "tmp/a/a/a"];
    let root = tempfile::tempdir().unwrap();
    fs::create_dir(root.path().join("tmp")).unwrap();

    let limiter = limiter();
    let mut tree = attached(&[]).with_tmp(limiter.account());
    let mut random = StdRng::seed_from_u64(1);

    for step in 0..2000u64 {
        let [path, other] = [(); 2].map(|()| paths[random.random_range(0..paths.len())]);
        let real = root.path().join(path);

        let (outcome, expected) = match random.random_range(0..5) {
            0 => (tree.create_folder(path), fs::create_dir(real)),
            1 => (tree.remove_folder(path), fs::remove_dir(real)),
            2 => (tree.remove_file(path), fs::remove_file(real)),
            3 => (tree.rename(path, other), fs::rename(real, root.path().join(other))),
            _ => {
                let [create, exclusive, truncate] = [(); 3].map(|()| random.random_bool(0.5));
                let file = tree.open(path, OpenOptions { create, exclusive, truncate, ..CREATE });
                let mut options = fs::File::options();
                options.write(true).create(create).create_new(create && exclusive).truncate(truncate);

                let (offset, bytes) = (step % 20, step.to_le_bytes());
                let outcome = file.and_then(|file| file.writable()?.write_at(offset, &bytes));
                (outcome, options.open(real).and_then(|file| file.write_all_at(&bytes, offset)))
            }
        };
        assert_eq!(outcome.is_ok(), expected.is_ok(), "step {step}, {path}, {other}: {outcome:?}, {expected:?}");
        assert_same(&tree, root.path(), "tmp");
    }

    drop(tree);
    assert_eq!(limiter.memory_bytes(), 0);
}
