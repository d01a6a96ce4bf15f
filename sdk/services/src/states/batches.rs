//! Reads and writes the states of many keys in one request, for a language that caches them (`sdk/core/PROTOCOL.md`).

use millrace::batch::{BatchReader, BatchWriter};
use millrace::{Error, Result};
use serde_json::value::RawValue;

use super::{DELETE, DELETE_ALL, Entries, Handle, Key, MapChanges, SCAN_BYTES, SET, Store};

/// Target size of a batch of changes, in bytes.
const PUT_BYTES: usize = 64 * 1024;

/// Maximum number of keys in one call of `get`.
const GET_KEYS_MAX: usize = 256;

/// A load leaves out the remaining keys once its answer has this size.
const LOADED_BYTES_MAX: usize = 256 * 1024;

/// Added to the size of each loaded entry or element, so that the limit also bounds their number.
const ITEM_OVERHEAD_BYTES: usize = 64;

/// The sub-key of a value state's only entry.
const VALUE: &[u8] = b"null";

/// The sub-key of a keyed list's length.
const LENGTH: &[u8] = b"";

/// Changes of one state, which go to the host in batches.
struct Changes<'a> {
    store: &'a dyn Store,
    state: u32,
    batch: BatchWriter,
}

impl<'a> Changes<'a> {
    fn new(store: &'a dyn Store, Handle(state, _): Handle) -> Self {
        Self { store, state, batch: BatchWriter::new(false, true) }
    }

    fn push(&mut self, entries: &Entries<'_>, sub_key: &[u8], change: &[u8]) {
        entries.push_row(sub_key, change, &mut self.batch);
        if self.batch.size_bytes() >= PUT_BYTES {
            self.send();
        }
    }

    fn set_or_delete(&mut self, entries: &Entries<'_>, sub_key: &[u8], value: Option<&str>) {
        match value {
            Some(value) => self.push(entries, sub_key, &entries.setting(value)),
            None => self.push(entries, sub_key, &[DELETE]),
        }
    }

    fn send(&mut self) {
        if !self.batch.is_empty() {
            self.store.put(self.state, self.batch.finish());
            self.batch.clear();
        }
    }
}

/// Returns the value that each of some keys has under one sub-key.
fn get_all(store: &dyn Store, handle: Handle, all: &[Entries<'_>], sub_key: &[u8]) -> Result<Vec<Option<String>>> {
    let mut values = Vec::new();

    // The host answers only the first keys if their values are large.
    while values.len() < all.len() {
        let wanted = &all[values.len()..];
        let mut batch = BatchWriter::new(false, true);
        for entries in wanted.iter().take(GET_KEYS_MAX) {
            entries.push_row(sub_key, &[], &mut batch);
        }

        let found = store.get(handle.0, batch.finish());
        let found = BatchReader::new(&found)?;
        if found.is_empty() {
            return Err(Error::msg("the host returned no values"));
        }
        for (entries, row) in wanted.iter().zip(found.rows()) {
            let value = match row.payload {
                [SET, stored @ ..] => entries.visible(stored)?,
                _ => None,
            };
            values.push(value.map(str::to_owned));
        }
    }
    Ok(values)
}

pub(super) fn get_values(store: &dyn Store, handle: Handle, keys: Vec<String>) -> Result<String> {
    let all: Vec<Entries<'_>> = keys.into_iter().map(|key| Entries::new(store, handle, Some(key))).collect();
    let values = get_all(store, handle, &all, VALUE)?;
    let texts: Vec<&str> = values.iter().map(|value| value.as_deref().unwrap_or("null")).collect();
    Ok(format!("[{}]", texts.join(",")))
}

pub(super) fn put_values(store: &dyn Store, handle: Handle, values: Vec<(String, &RawValue)>) {
    let mut changes = Changes::new(store, handle);
    for (key, value) in values {
        let value = Some(value.get()).filter(|value| *value != "null");
        changes.set_or_delete(&Entries::new(store, handle, Some(key)), VALUE, value);
    }
    changes.send();
}

/// A map is loaded as a JSON object, and a list as an array, so that the language's parser builds the collection itself.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Collection {
    Map,
    List,
}

impl Collection {
    const fn brackets(self) -> [u8; 2] {
        match self {
            Self::Map => *b"{}",
            Self::List => *b"[]",
        }
    }

    fn write_item(self, sub_key: &[u8], value: &str, out: &mut Vec<u8>) -> serde_json::Result<()> {
        if self == Self::Map {
            serde_json::to_writer(&mut *out, &String::from_utf8_lossy(sub_key))?;
            out.push(b':');
        }
        serde_json::to_writer(out, value)
    }
}

/// Returns the items of the first keys, and at least of one. A key whose items exceed `bytes_max` gets `null`.
pub(super) fn load(
    store: &dyn Store,
    handle: Handle,
    keys: Vec<Key>,
    bytes_max: u32,
    collection: Collection,
) -> Result<String> {
    let mut out = vec![b'['];
    for key in keys {
        let start = out.len();
        if !load_one(&Entries::new(store, handle, key), bytes_max, collection, &mut out)? {
            out.truncate(start);
            out.extend_from_slice(b"null");
        }

        out.push(b',');
        if out.len() >= LOADED_BYTES_MAX {
            break;
        }
    }

    close(&mut out, b']');
    Ok(String::from_utf8(out)?)
}

/// Appends a key's collection. Returns whether it fits.
fn load_one(entries: &Entries<'_>, bytes_max: u32, collection: Collection, out: &mut Vec<u8>) -> Result<bool> {
    let mut bytes = 0;
    let mut written = Ok(());

    // The host counts less for each item, so a page of the full size would have many items too many.
    let page_bytes = (bytes_max / 2).min(SCAN_BYTES);
    let [opening, closing] = collection.brackets();
    out.push(opening);
    entries.scan_all(page_bytes, |sub_key, value| {
        // Expired items count too, because it takes time to skip them.
        bytes += ITEM_OVERHEAD_BYTES + sub_key.len() + value.map_or(0, str::len);
        if bytes > bytes_max as usize {
            return false;
        }

        let Some(value) = value else { return true };
        written = collection.write_item(sub_key, value, out);
        out.push(b',');
        written.is_ok()
    })?;
    close(out, closing);

    written?;
    Ok(bytes <= bytes_max as usize)
}

/// Ends an array or an object whose items are each followed by a comma.
fn close(out: &mut Vec<u8>, bracket: u8) {
    out.pop_if(|last| *last == b',');
    out.push(bracket);
}

pub(super) fn clear_all(store: &dyn Store, handle: Handle, keys: Vec<Key>) {
    let mut changes = Changes::new(store, handle);
    for key in keys {
        changes.push(&Entries::new(store, handle, key), &[], &[DELETE_ALL]);
    }
    changes.send();
}

pub(super) fn put_entries(store: &dyn Store, handle: Handle, rows: Vec<(Key, MapChanges)>) {
    let mut changes = Changes::new(store, handle);
    for (key, of_key) in rows {
        let map = Entries::new(store, handle, key);
        for (name, value) in of_key {
            changes.set_or_delete(&map, name.as_bytes(), value.as_deref());
        }
    }
    changes.send();
}

/// Appends to lists. Each key may have only one row.
pub(super) fn add_elements(store: &dyn Store, handle: Handle, rows: Vec<(Key, Vec<String>)>) -> Result<()> {
    let mut changes = Changes::new(store, handle);
    let (mut lists, mut additions) = (Vec::new(), Vec::new());
    for (key, values) in rows {
        let has_key = key.is_some();
        let list = Entries::new(store, handle, key);
        if has_key {
            lists.push(list);
            additions.push(values);
            continue;
        }

        for (position, value) in (list.positions()?..).zip(&values) {
            changes.set_or_delete(&list, &position.to_be_bytes(), Some(value));
        }
    }

    let lengths = get_all(store, handle, &lists, LENGTH)?;
    for ((list, values), length) in lists.iter().zip(additions).zip(lengths) {
        let mut length: u64 = length.map_or(Ok(0), |length| length.parse())?;
        for value in values {
            changes.set_or_delete(list, &length.to_be_bytes(), Some(&value));
            length += 1;
        }
        changes.set_or_delete(list, LENGTH, Some(&length.to_string()));
    }

    changes.send();
    Ok(())
}
