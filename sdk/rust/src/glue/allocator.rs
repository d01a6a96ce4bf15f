//! The guest allocator: a free list per size class, on top of the standard library's allocator.
//!
//! Operators allocate and free many small blocks, most of them for a single record. Pushing or popping a free list
//! takes a few instructions, while a general allocator spends tens of nanoseconds looking for neighbouring blocks.
//! Invariants: the layout alone determines a block's class; a class never releases its memory; there is one thread.
#![allow(unsafe_code, reason = "an allocator hands out memory")]

use std::alloc::{GlobalAlloc, Layout, System};
use std::cell::{Cell, UnsafeCell};
use std::ptr::{self, NonNull};

use crate::heap;

/// Step between the sizes of the classes, and alignment of every block, in bytes.
const STEP_BYTES: usize = 16;
/// Maximum size of a block that has a class, in bytes.
const CLASS_BYTES_MAX: usize = 1024;
const CLASSES: usize = CLASS_BYTES_MAX / STEP_BYTES;
/// Size of the memory that a class requests from the standard library's allocator at once.
const REFILL_BYTES: usize = 8 * 1024;
/// The same for its first request. A refill writes to all of that memory, and an idle guest needs few blocks of most classes.
const FIRST_REFILL_BYTES: usize = CLASS_BYTES_MAX;

#[global_allocator]
static ALLOCATOR: GuestAllocator =
    GuestAllocator { free: UnsafeCell::new([None; CLASSES]), is_used: [const { Cell::new(false) }; CLASSES] };

/// A free block, which points to the next one.
struct Free {
    next: Option<NonNull<Free>>,
}

struct GuestAllocator {
    free: UnsafeCell<[Option<NonNull<Free>>; CLASSES]>,
    /// Whether each class has been refilled before.
    is_used: [Cell<bool>; CLASSES],
}

// SAFETY: guests have one thread.
unsafe impl Sync for GuestAllocator {}

/// Returns the class of a layout, if it has one.
#[inline]
fn class_of(layout: Layout) -> Option<usize> {
    // Callers never request a zero-sized layout.
    let last_byte = layout.size().wrapping_sub(1);
    let is_small = last_byte < CLASS_BYTES_MAX && layout.align() <= STEP_BYTES;
    is_small.then_some(last_byte / STEP_BYTES)
}

impl GuestAllocator {
    /// Allocates memory for a class, returns one block, and puts the rest on the free list. Also handles layouts
    /// without a class, so that the fast path stays short.
    #[cold]
    #[inline(never)]
    unsafe fn refill(&self, layout: Layout) -> *mut u8 {
        let Some(class) = class_of(layout) else {
            // SAFETY: the caller guarantees a valid layout.
            return unsafe { System.alloc(layout) };
        };
        let block_bytes = (class + 1) * STEP_BYTES;
        let refill_bytes = if self.is_used[class].replace(true) { REFILL_BYTES } else { FIRST_REFILL_BYTES };
        let Ok(layout) = Layout::from_size_align(refill_bytes, STEP_BYTES) else { return ptr::null_mut() };
        // SAFETY: the size is not zero. Blocks lie within the allocated memory, and one thread uses the list.
        unsafe {
            let memory = System.alloc(layout);
            if memory.is_null() {
                return memory;
            }
            let list = &mut (*self.free.get())[class];
            for index in (1..refill_bytes / block_bytes).rev() {
                let block = memory.add(index * block_bytes).cast::<Free>();
                block.write(Free { next: *list });
                *list = NonNull::new(block);
            }
            memory
        }
    }
}

/// Frees a block without a class. Not inlined, so that the code that drops a record stays small.
#[cold]
#[inline(never)]
unsafe fn free_large(memory: *mut u8, layout: Layout) {
    // SAFETY: the caller guarantees that the block was allocated with this layout.
    unsafe { System.dealloc(memory, layout) }
}

// SAFETY: a block has one owner until it is freed. Its class has at least the size and alignment of its layout.
unsafe impl GlobalAlloc for GuestAllocator {
    #[inline]
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        heap::resize(0, layout.size());
        // SAFETY: one thread uses the list, and the list holds only free blocks.
        unsafe {
            if let Some(list) = class_of(layout).map(|class| &mut (*self.free.get())[class])
                && let Some(block) = *list
            {
                *list = block.as_ref().next;
                return block.as_ptr().cast();
            }
            self.refill(layout)
        }
    }

    #[inline]
    unsafe fn dealloc(&self, memory: *mut u8, layout: Layout) {
        heap::resize(layout.size(), 0);
        let Some(class) = class_of(layout) else {
            // SAFETY: the system allocator allocated this block with this layout.
            return unsafe { free_large(memory, layout) };
        };
        // SAFETY: one thread uses the list, and the block is free from here on.
        unsafe {
            let list = &mut (*self.free.get())[class];
            let block = memory.cast::<Free>();
            block.write(Free { next: *list });
            *list = NonNull::new(block);
        }
    }

    #[inline]
    unsafe fn realloc(&self, memory: *mut u8, layout: Layout, size: usize) -> *mut u8 {
        // SAFETY: the caller guarantees a valid size, and the copy fits in both blocks.
        unsafe {
            let grown = Layout::from_size_align_unchecked(size, layout.align());
            match (class_of(layout), class_of(grown)) {
                (old, new) if old == new => {
                    heap::resize(layout.size(), size);
                    if old.is_some() { memory } else { System.realloc(memory, layout, size) }
                }
                _ => {
                    let moved = self.alloc(grown);
                    if !moved.is_null() {
                        ptr::copy_nonoverlapping(memory, moved, layout.size().min(size));
                        self.dealloc(memory, layout);
                    }
                    moved
                }
            }
        }
    }
}
