//! Verification, isolation and eviction of cache entries.
#![allow(clippy::unwrap_used, reason = "tests")]

use std::time::Duration;

use super::*;

/// Larger than the read buffer.
const ENTRY_BYTES: u64 = 300_000;

fn open(parent: &Path, entries_max: u64) -> DiskCache {
    DiskCache::open(parent, "compiler".to_owned(), entries_max * ENTRY_BYTES).unwrap()
}

fn tenant(name: &str) -> Owner {
    Owner::Tenant(TenantId::new(name).unwrap())
}

fn component(number: u8) -> Digest {
    Digest::from_bytes([number; 32])
}

/// Adds an entry. A lower number makes it older.
fn insert(cache: &DiskCache, owner: &Owner, number: u8) {
    let path = cache.root.with_file_name("output");
    fs::write(&path, vec![number; ENTRY_BYTES as usize]).unwrap();
    let written = SystemTime::UNIX_EPOCH + Duration::from_secs(number.into());
    File::open(&path).unwrap().set_modified(written).unwrap();
    cache.insert(owner, &component(number), &path).unwrap();
}

fn cached(cache: &DiskCache, owner: &Owner) -> Vec<u8> {
    (0..10).filter(|number| cache.get(owner, &component(*number)).is_some()).collect()
}

#[test]
fn an_entry_is_found_only_by_its_owner_and_its_compiler() {
    let parent = tempfile::tempdir().unwrap();
    insert(&open(parent.path(), 5), &tenant("ann"), 1);

    let reopened = open(parent.path(), 5);
    assert_eq!(cached(&reopened, &tenant("ann")), [1]);
    assert!(cached(&reopened, &tenant("bob")).is_empty());
    assert!(cached(&reopened, &Owner::AllTenants).is_empty());
    assert_eq!(fs::metadata(&reopened.root).unwrap().mode() & 0o777, 0o700);

    let other_compiler = DiskCache::open(parent.path(), "other".to_owned(), u64::MAX).unwrap();
    assert!(cached(&other_compiler, &tenant("ann")).is_empty());
}

#[test]
fn a_damaged_or_planted_entry_is_deleted() {
    type Damage = fn(&mut Vec<u8>);
    let cases: [(Damage, u32, bool); 5] = [
        (|_| {}, SEALED, true),
        (|code| *code.last_mut().unwrap() ^= 1, SEALED, false),
        (|code| code.truncate(4096), SEALED, false),
        (|_| {}, 0o600, false),
        (|_| {}, 0o644, false),
    ];
    for (damage, mode, is_usable) in cases {
        let parent = tempfile::tempdir().unwrap();
        let cache = open(parent.path(), 5);
        insert(&cache, &tenant("ann"), 1);

        let path = entries(&cache.directory(&tenant("ann"))).next().unwrap();
        let mut code = fs::read(&path).unwrap();
        damage(&mut code);
        fs::remove_file(&path).unwrap();
        fs::write(&path, code).unwrap();
        fs::set_permissions(&path, Permissions::from_mode(mode)).unwrap();

        assert_eq!(cache.get(&tenant("ann"), &component(1)).is_some(), is_usable);
        assert_eq!(path.exists(), is_usable);
    }
}

#[test]
fn the_largest_owner_loses_its_least_recently_used_entry() {
    let parent = tempfile::tempdir().unwrap();
    let cache = open(parent.path(), 3);
    insert(&cache, &tenant("small"), 0);
    insert(&cache, &tenant("large"), 1);
    insert(&cache, &tenant("large"), 2);
    cache.get(&tenant("large"), &component(1)).unwrap();

    insert(&cache, &tenant("large"), 3);
    assert_eq!(cached(&cache, &tenant("small")), [0]);
    assert_eq!(cached(&cache, &tenant("large")), [1, 3]);

    assert!(cached(&open(parent.path(), 0), &tenant("small")).is_empty());
}

#[test]
fn removing_tenants_keeps_the_code_of_others_and_shared_code() {
    let parent = tempfile::tempdir().unwrap();
    let owners = [tenant("gone"), tenant("stays"), Owner::AllTenants];
    for owner in &owners {
        insert(&open(parent.path(), 5), owner, 1);
    }

    let cache = open(parent.path(), 5);
    cache.forget(|tenant| tenant.as_str() != "stays");
    assert_eq!(owners.map(|owner| cached(&cache, &owner).len()), [0, 1, 1]);
}
