//! Jobs that start from another job's savepoint, with other paths or on other files.

use std::fs;

use millrace_connector_api::{FileRoots, Saved};

use super::{Case, FileSourceOptions, enumerate, gzip, joined, numbered, texts};
use crate::follow::revision::revise;

/// Reads some batches of the first split, and returns their rows and the source's state.
fn save(case: &Case, polls: usize) -> (Vec<String>, Saved) {
    let plan = FileSourceOptions::parse(&case.options).unwrap();
    let listing = enumerate(&plan, None, &[], 1, &FileRoots::unrestricted(), 0).unwrap();
    let mut splits: Vec<_> = listing.splits.into_iter().map(|split| (split, Vec::new())).collect();
    let mut rows = Vec::new();
    for _ in 0..polls {
        let (more, offset, _) = case.poll(&mut case.reader(), &splits[0].0, &splits[0].1).unwrap();
        rows.extend(texts(&more));
        splits[0].1 = offset;
    }
    (rows, Saved { splits, seen: listing.seen })
}

/// Returns the rows that a job reads from a state, and the notes of its start.
fn resume(case: &Case, saved: &Saved) -> (Vec<String>, Vec<String>) {
    let options = FileSourceOptions::parse(&case.options).unwrap();
    let revision = revise(saved, &options, &FileRoots::unrestricted()).unwrap();
    let (saved, notes) = revision.map_or_else(|| (saved.clone(), Vec::new()), |it| (it.saved, it.notes));
    (saved.splits.iter().flat_map(|(split, offset)| texts(&case.read_split(split, offset).unwrap().0)).collect(), notes)
}

#[test]
fn a_file_that_the_paths_no_longer_name_is_left_and_a_new_path_is_read() {
    for (options, expected) in [("", &["b", "c"][..]), (r#", "monitor-interval": "1 s""#, &["b"])] {
        let case = Case::new("a", b"1\n2\n", options).sized(4, 1);
        for name in ["b", "c"] {
            fs::write(case.file.with_file_name(name), format!("{name}\n")).unwrap();
        }
        let case = Case { options: case.options.replace("/a\"", "/[ab]\""), ..case };
        let (_, saved) = save(&case, 1);
        assert_eq!(resume(&case, &saved).0, ["2", "b"]);
        let case = Case { options: case.options.replace("/[ab]\"", "/[bc]\""), ..case };
        let (rows, notes) = resume(&case, &saved);
        assert_eq!(rows, expected, "a monitor finds the new file by itself");
        assert!(notes[0].contains("no longer includes") && notes[0].contains("/a\""), "{notes:?}");
    }
}

#[test]
fn a_job_that_ends_continues_in_a_corrected_file() {
    let lines = numbered(0..2_000);
    for name in ["a", "a.gz"] {
        let file = |text: String| if name == "a" { text.into_bytes() } else { gzip(text.as_bytes()) };
        let bad = joined(&lines).replace("line 400\n", "a wrong line\n");
        let case = Case::new(name, &file(bad), r#", "split-size": 8000"#).sized(1 << 16, 1_000);
        let (before, saved) = save(&case, 3);
        fs::write(&case.file, file(joined(&lines))).unwrap();
        assert_eq!([before, resume(&case, &saved).0].concat(), lines);
    }
}

#[test]
fn a_state_without_known_files_is_refused_for_a_monitor() {
    let case = Case::new("a", b"1\n", "");
    let options = FileSourceOptions::parse(&case.options.replace("] ", r#"], "monitor-interval": "1 s""#)).unwrap();
    let error = revise(&save(&case, 0).1, &options, &FileRoots::unrestricted()).unwrap_err();
    assert!(error.remedy().unwrap().contains("without \"monitor-interval\""), "{error}");
}

#[test]
fn a_monitored_path_that_does_not_exist_is_named() {
    let mut case = Case::new("typed.txt", b"1\n", r#", "monitor-interval": "1 s""#);
    let (_, saved) = save(&case, 0);
    case.options = case.options.replace("typed.txt", "mistyped.txt");
    let (_, notes) = resume(&case, &saved);
    assert!(
        notes.iter().any(|note| note.contains("no file or directory") && note.contains("mistyped.txt")),
        "{notes:?}"
    );
}

#[test]
fn a_job_that_moves_to_another_folder_goes_on_in_the_copies_of_its_files() {
    let lines = numbered(0..2_000);
    for more in ["", r#", "split-size": 8000"#, r#", "split-size": 8000, "monitor-interval": "1 s""#] {
        let case = Case::new("unused", b"", "").sized(1 << 16, 1_000);
        let case = Case { options: format!(r#"{{"paths": ["files://in"]{more}}}"#), ..case };
        let (plan, options) =
            (FileSourceOptions::parse(&case.options).unwrap(), FileSourceOptions::parse(&case.options).unwrap());
        let [(old, old_roots), (new, roots)] = ["old", "new"].map(|name| {
            let folder = case.file.with_file_name(name);
            fs::create_dir_all(folder.join("in")).unwrap();
            let own = millrace_protocol::OwnFolder { path: folder.display().to_string(), is_stored: true };
            (folder.join("in/a"), FileRoots::none().with_own(Some(&own)))
        });
        fs::write(&old, joined(&lines)).unwrap();
        let listing = enumerate(&plan, None, &[], 1, &old_roots, 0).unwrap();
        let mut splits: Vec<_> = listing.splits.into_iter().map(|split| (split, Vec::new())).collect();
        let (before, offset, _) = case.poll(&mut case.reader(), &splits[0].0, &[]).unwrap();
        splits[0].1 = offset;
        let saved = Saved { splits, seen: listing.seen };

        fs::write(&new, joined(&lines).replace("line", "LINE")).unwrap();
        assert!(revise(&saved, &options, &roots).err().unwrap().to_string().contains("no copy"));
        fs::copy(&old, &new).unwrap();
        fs::remove_file(&old).unwrap();
        let moved = revise(&saved, &options, &roots).unwrap().unwrap().saved;
        let mut splits = moved.splits;
        if more.contains("monitor") {
            let unfinished: Vec<_> =
                splits.iter().map(|(split, at)| (split.clone().into(), at.clone().into())).collect();
            let found = enumerate(&plan, moved.seen.as_deref(), &unfinished, 1, &roots, i64::MAX / 2).unwrap();
            splits.extend(found.splits.into_iter().map(|split| (split, Vec::new())));
        }
        if more.contains("monitor") {
            let finished = Saved { splits: Vec::new(), seen: saved.seen.clone() };
            fs::write(&new, "line 0\n").unwrap();
            assert!(revise(&finished, &options, &roots).err().unwrap().to_string().contains("is not the file"));
            fs::write(&new, joined(&lines)).unwrap();
        }
        let after = splits.iter().flat_map(|(split, offset)| texts(&case.read_split(split, offset).unwrap().0));
        assert_eq!(texts(&before).into_iter().chain(after).collect::<Vec<_>>(), lines, "{more}");
    }
}
