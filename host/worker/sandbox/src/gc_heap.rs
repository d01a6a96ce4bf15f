//! Grows a guest's garbage-collected heap before it is full.
//!
//! Wasmtime's collector divides the heap into two spaces, and copies all live objects to the other space when one is
//! full. It grows the heap only if that frees too little for the next object, so it copies an almost full heap again and
//! again. Wasmtime has no setting for this and does not report the live size. So the host allocates a small probe at the
//! first tick after each collection: its address shows how full the space is, and the next collection drops it.
//!
//! Invariant: a wrong estimate costs only time or spare memory, because all growth goes through the limiter.

use std::sync::{Arc, Weak};

use wasmtime::{
    ArrayRef, ArrayRefPre, ArrayType, AsContextMut, ExternRef, FieldType, Mutability, RootScope, StorageType,
};

/// The heap grows after this many collections in a row have left it more than half full. One is not enough, because a
/// late probe also counts the garbage made since the collection.
const CROWDED_COLLECTIONS_MAX: u32 = 3;

/// Watches the collections of one instance.
#[derive(Default)]
pub(crate) struct HeapWatch {
    /// The content of the last probe, which the next collection drops.
    probe: Weak<()>,
    crowded_collections: u32,
}

impl HeapWatch {
    /// Doubles a heap of `heap_bytes` if its collections free too little.
    pub(crate) fn grow_if_crowded(&mut self, store: impl AsContextMut, heap_bytes: usize) -> wasmtime::Result<()> {
        let has_collected = self.probe.strong_count() == 0;
        if !has_collected {
            return Ok(());
        }

        let mut scope = RootScope::new(store);
        let content = Arc::new(());
        self.probe = Arc::downgrade(&content);
        let probe = ExternRef::new(&mut scope, content)?;
        let address = probe.to_raw(&mut scope)? as usize;

        let space_bytes = heap_bytes / 2;
        let used_bytes = address % space_bytes;
        if used_bytes <= space_bytes / 2 {
            self.crowded_collections = 0;
            return Ok(());
        }
        self.crowded_collections = self.crowded_collections.saturating_add(1);

        // To grow from the second space, Wasmtime would first run a collection, which could not yield here.
        let is_in_first_space = address < space_bytes;
        if self.crowded_collections >= CROWDED_COLLECTIONS_MAX && is_in_first_space {
            self.crowded_collections = 0;
            // For an object of this size that does not fit, Wasmtime grows the heap instead of collecting it.
            allocate_garbage(&mut scope, space_bytes / 2)?;
        }
        Ok(())
    }
}

fn allocate_garbage(mut store: impl AsContextMut, bytes: usize) -> wasmtime::Result<()> {
    let mut context = store.as_context_mut();
    let byte_array = ArrayType::new(context.engine(), FieldType::new(Mutability::Const, StorageType::I8));
    let allocator = ArrayRefPre::new(&mut context, byte_array);
    ArrayRef::new_from_i8_slice(&mut context, &allocator, &vec![0; bytes])?;
    Ok(())
}
