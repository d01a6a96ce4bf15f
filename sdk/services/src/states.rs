//! Map, list and broadcast states. Each request reads or writes the host, so its cost does not depend on the state's size.
//!
//! An entry's sub-key is the canonical text of its key. A list stores its length under the empty sub-key, and each element
//! under its position. The list of a subtask has only positions, since the host renumbers them. In a state with a time to live, each entry expires on its own.

mod batches;

use std::collections::BTreeMap;

use millrace::batch::{BatchReader, BatchWriter, NO_TIMESTAMP};
use millrace::{Data, Error, Result};
use serde::{Deserialize, Serialize};
use serde_json::value::RawValue;

use batches::Collection;
use millrace_inspect::tags::canonical;

/// The operations of the host's `put`.
const DELETE: u8 = 0;
const SET: u8 = 1;
const DELETE_ALL: u8 = 3;

/// Number of bytes that one call of `scan` reads.
const SCAN_BYTES: u32 = 256 * 1024;

/// The host's functions for state (`sdk/wit/millrace.wit`).
pub trait Store {
    fn get(&self, state: u32, keys: &[u8]) -> Vec<u8>;
    fn scan(&self, state: u32, prefix: &[u8], after: Option<&[u8]>, bytes_max: u32) -> Vec<u8>;
    fn put(&self, state: u32, changes: &[u8]);
    fn now_ms(&self) -> i64;
}

/// Identifies a state in requests. The core gives it to the language, which does not look into it.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
pub struct Handle(pub u32, pub Option<i64>);

/// The canonical text of the record's key, which the core gives to the language; `None` for a state without keys.
type Key = Option<String>;

/// The new text of some entries of a map, by the texts of their keys. `None` removes an entry.
type MapChanges = BTreeMap<String, Option<String>>;

/// A request about a state. Those that change it are answered by `null`.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum Request<'a> {
    /// Returns `[value]`, or `[]` if the map has no such entry.
    Get(Handle, Key, #[serde(borrow)] &'a RawValue),
    Put(Handle, Key, &'a RawValue, &'a RawValue),
    Remove(Handle, Key, &'a RawValue),
    /// Returns `[[key, value], …]`, in the order of the keys' texts.
    Entries(Handle, Key),
    /// Appends to a list.
    Add(Handle, Key, &'a RawValue),
    /// Returns a list.
    Elements(Handle, Key),
    IsEmpty(Handle, Key),
    Clear(Handle, Key),
    /// Returns `[value or null, …]`: the value state of each key.
    GetValues(Handle, Vec<String>),
    /// Sets the value state of each key, or removes it for `null`.
    PutValues(Handle, Vec<(String, &'a RawValue)>),
    /// Returns the number of a map's entries or of a list's elements.
    Count(Handle, Key),
    /// Returns the canonical text of an entry's key.
    KeyText(&'a RawValue),
    /// Returns `[{key: value, …} or null, …]`: the maps of the first keys, apart from those above a size in bytes.
    /// Here and in the remaining requests, keys and values are JSON strings that hold their texts.
    LoadMaps(Handle, Vec<Key>, u32),
    /// Likewise returns `[[value, …] or null, …]`.
    LoadLists(Handle, Vec<Key>, u32),
    PutEntries(Handle, Vec<(Key, MapChanges)>),
    /// Appends to the lists of distinct keys.
    AddElements(Handle, Vec<(Key, Vec<String>)>),
    ClearAll(Handle, Vec<Key>),
}

/// Answers a request.
pub fn answer(store: &dyn Store, request: Request<'_>) -> Result<String> {
    let of = |handle, key| Entries::new(store, handle, key);
    let sub_key = |key: &RawValue| canonical(key.get()).map(String::into_bytes);
    match request {
        Request::Get(handle, key, entry) => {
            return Ok(format!("[{}]", of(handle, key).get(&sub_key(entry)?)?.unwrap_or_default()));
        }
        Request::Entries(handle, key) => {
            return of(handle, key).list(|key, value| format!("[{},{value}]", String::from_utf8_lossy(key)));
        }
        Request::Elements(handle, key) => return of(handle, key).list(|_, value| value.to_owned()),
        Request::IsEmpty(handle, key) => {
            let mut is_empty = true;
            of(handle, key).scan(1, |_, _| {
                is_empty = false;
                false
            })?;
            return Ok(is_empty.to_string());
        }
        Request::Count(handle, key) => {
            let mut count = 0_u64;
            of(handle, key).scan(SCAN_BYTES, |_, _| {
                count += 1;
                true
            })?;
            return Ok(count.to_string());
        }
        Request::KeyText(entry) => return Ok(canonical(entry.get())?),
        Request::GetValues(handle, keys) => return batches::get_values(store, handle, keys),
        Request::LoadMaps(handle, keys, bytes_max) => {
            return batches::load(store, handle, keys, bytes_max, Collection::Map);
        }
        Request::LoadLists(handle, keys, bytes_max) => {
            return batches::load(store, handle, keys, bytes_max, Collection::List);
        }
        Request::PutValues(handle, values) => batches::put_values(store, handle, values),
        Request::PutEntries(handle, rows) => batches::put_entries(store, handle, rows),
        Request::AddElements(handle, rows) => batches::add_elements(store, handle, rows)?,
        Request::ClearAll(handle, keys) => batches::clear_all(store, handle, keys),
        Request::Put(handle, key, entry, value) => of(handle, key).set(&sub_key(entry)?, value.get()),
        Request::Remove(handle, key, entry) => of(handle, key).change(&sub_key(entry)?, &[DELETE]),
        Request::Clear(handle, key) => of(handle, key).change(&[], &[DELETE_ALL]),
        Request::Add(handle, None, value) => {
            let list = of(handle, None);
            list.set(&list.positions()?.to_be_bytes(), value.get());
        }
        Request::Add(handle, key, value) => {
            let list = of(handle, key);
            let length: u64 = list.get(&[])?.map_or(Ok(0), |length| length.parse())?;
            list.set(&length.to_be_bytes(), value.get());
            // Written last, so that it expires last.
            list.set(&[], &(length + 1).to_string());
        }
    }
    Ok("null".to_owned())
}

/// The entries of one state and one key.
struct Entries<'a> {
    store: &'a dyn Store,
    state: u32,
    ttl_ms: Option<i64>,
    /// The beginning of their state keys.
    prefix: Vec<u8>,
}

impl<'a> Entries<'a> {
    fn new(store: &'a dyn Store, Handle(state, ttl_ms): Handle, key: Key) -> Self {
        let key = key.map(|key| key.to_bytes()).unwrap_or_default();
        let length = u32::try_from(key.len()).unwrap_or(u32::MAX);
        Self { store, state, ttl_ms, prefix: [&length.to_le_bytes()[..], &key].concat() }
    }

    fn row(&self, sub_key: &[u8], payload: &[u8]) -> BatchWriter {
        let mut batch = BatchWriter::new(false, true);
        self.push_row(sub_key, payload, &mut batch);
        batch
    }

    fn push_row(&self, sub_key: &[u8], payload: &[u8], batch: &mut BatchWriter) {
        batch.row(NO_TIMESTAMP, &[&self.prefix, sub_key].concat(), payload);
    }

    fn change(&self, sub_key: &[u8], change: &[u8]) {
        self.store.put(self.state, self.row(sub_key, change).finish());
    }

    fn set(&self, sub_key: &[u8], value: &str) {
        self.change(sub_key, &self.setting(value));
    }

    /// Returns the change that sets an entry.
    fn setting(&self, value: &str) -> Vec<u8> {
        let mut change = vec![SET];
        change.extend(self.ttl_ms.iter().flat_map(|ttl_ms| self.store.now_ms().saturating_add(*ttl_ms).to_le_bytes()));
        change.extend(value.as_bytes());
        change
    }

    /// Returns a stored value, unless it has expired.
    fn visible<'b>(&self, stored: &'b [u8]) -> Result<Option<&'b str>> {
        if self.ttl_ms.is_none() {
            return Ok(Some(str::from_utf8(stored)?));
        }
        let (expiry, value) = stored.split_first_chunk().ok_or_else(|| Error::msg("a value has no expiry time"))?;
        Ok((self.store.now_ms() < i64::from_le_bytes(*expiry)).then_some(str::from_utf8(value)?))
    }

    fn get(&self, sub_key: &[u8]) -> Result<Option<String>> {
        let found = self.store.get(self.state, self.row(sub_key, &[]).finish());
        match BatchReader::new(&found)?.rows().next().map(|row| row.payload) {
            Some([SET, stored @ ..]) => Ok(self.visible(stored)?.map(str::to_owned)),
            _ => Ok(None),
        }
    }

    /// Returns the length of a subtask's list, whose positions have no gaps.
    fn positions(&self) -> Result<u32> {
        let has = |count: u32| self.get(&(count - 1).to_be_bytes()).map(|value| value.is_some());
        let (mut known, mut step) = (0u32, 1u32);
        while has(known.saturating_add(step))? {
            (known, step) = (known + step, step * 2);
        }
        while step > 1 {
            step /= 2;
            known += if has(known + step)? { step } else { 0 };
        }
        Ok(known)
    }

    /// Passes each sub-key and value to `see`, until it returns false. Leaves out the length of a list.
    fn scan(&self, bytes_at_once: u32, mut see: impl FnMut(&[u8], &str) -> bool) -> Result<()> {
        self.scan_all(bytes_at_once, |sub_key, value| value.is_none_or(|value| see(sub_key, value)))
    }

    /// Like [`Self::scan`], and passes `None` for each value that has expired.
    fn scan_all(&self, bytes_at_once: u32, mut see: impl FnMut(&[u8], Option<&str>) -> bool) -> Result<()> {
        let mut after = self.prefix.clone();
        loop {
            let found = self.store.scan(self.state, &self.prefix, Some(&after), bytes_at_once);
            let rows = BatchReader::new(&found)?;
            for row in rows.rows() {
                let sub_key = row.key.get(self.prefix.len()..).unwrap_or_default();
                if !see(sub_key, self.visible(row.payload)?) {
                    return Ok(());
                }
            }
            let Some(last) = rows.rows().last() else { return Ok(()) };
            after = last.key.to_vec();
        }
    }

    fn list(&self, item: impl Fn(&[u8], &str) -> String) -> Result<String> {
        let mut items = Vec::new();
        self.scan(SCAN_BYTES, |sub_key, value| {
            items.push(item(sub_key, value));
            true
        })?;
        Ok(format!("[{}]", items.join(",")))
    }
}
