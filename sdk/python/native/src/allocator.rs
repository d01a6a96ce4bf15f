//! Keeps freed small blocks for reuse, in one list per size.
//!
//! Python for WASI is built without its own small-object allocator, and the C library's is slow for short-lived
//! objects. Every block still comes from `malloc`, so blocks from before [`install`] need no special treatment.
//! A guest has only one thread, so the lists need no lock.

use std::alloc::{GlobalAlloc, Layout};
use std::arch::wasm32::memory_size;
use std::ffi::{c_int, c_void};
use std::hint::black_box;
use std::ptr::null_mut;

/// `malloc` aligns blocks to this, and rounds their sizes to `SMALLEST_BYTES` plus a multiple of it.
const STEP_BYTES: usize = 16;
const SMALLEST_BYTES: usize = 12;

/// The number of sizes that are cached.
const CLASSES: usize = 32;

/// The limit of each list. It holds the objects of a typical batch.
const LIST_BYTES_MAX: usize = 256 * 1024;

/// The sizes of the blocks that fill gaps. Large ones come first, because each block adds a header to the snapshot.
const FILLER_BYTES: [usize; 2] = [4_096, SMALLEST_BYTES];

/// `PYMEM_DOMAIN_MEM` and `PYMEM_DOMAIN_OBJ`.
const DOMAINS: [c_int; 2] = [1, 2];

type Block = *mut c_void;
type Context = *mut c_void;

#[repr(C)]
struct PyMemAllocatorEx {
    context: Context,
    malloc: unsafe extern "C" fn(Context, usize) -> Block,
    calloc: unsafe extern "C" fn(Context, usize, usize) -> Block,
    realloc: unsafe extern "C" fn(Context, Block, usize) -> Block,
    free: unsafe extern "C" fn(Context, Block),
}

unsafe extern "C" {
    fn malloc(bytes: usize) -> Block;
    fn calloc(count: usize, bytes: usize) -> Block;
    fn realloc(block: Block, bytes: usize) -> Block;
    fn free(block: Block);
    fn malloc_usable_size(block: Block) -> usize;
    fn PyMem_SetAllocator(domain: c_int, allocator: &PyMemAllocatorEx);
}

/// Free blocks of at least the capacity of their class. Each begins with the address of the next.
struct List {
    first: Block,
    bytes: usize,
}

const EMPTY_LISTS: [List; CLASSES] = [const { List { first: null_mut(), bytes: 0 } }; CLASSES];

static mut LISTS: [List; CLASSES] = EMPTY_LISTS;

/// Makes the interpreter allocate through the lists.
pub fn install() {
    let allocator =
        PyMemAllocatorEx { context: null_mut(), malloc: allocate, calloc: zeroed, realloc: resize, free: release };

    for domain in DOMAINS {
        // SAFETY: the interpreter copies the struct. Its earlier blocks are from `malloc` too.
        unsafe { PyMem_SetAllocator(domain, &allocator) };
    }
}

/// Leaks all free blocks, so that later objects lie close together.
pub fn fill_gaps() {
    // SAFETY: nothing else refers to the blocks in the lists.
    unsafe { LISTS = EMPTY_LISTS };

    for bytes in FILLER_BYTES {
        // `malloc` grows the memory only when no gap is large enough.
        let pages = memory_size::<0>();
        while memory_size::<0>() == pages {
            // SAFETY: the block is never used. Without `black_box`, the compiler would remove the call.
            if black_box(unsafe { malloc(bytes) }).is_null() {
                return;
            }
        }
    }
}

const fn capacity(class: usize) -> usize {
    SMALLEST_BYTES + class * STEP_BYTES
}

unsafe extern "C" fn allocate(_: Context, bytes: usize) -> Block {
    let class = bytes.saturating_sub(SMALLEST_BYTES).div_ceil(STEP_BYTES);

    // SAFETY: only `release` adds blocks to a list, and it has written their links.
    unsafe {
        if class >= CLASSES {
            return malloc(bytes);
        }

        let block = LISTS[class].first;
        if block.is_null() {
            return malloc(capacity(class));
        }

        LISTS[class].first = *block.cast();
        LISTS[class].bytes -= capacity(class);
        block
    }
}

unsafe extern "C" fn release(_: Context, block: Block) {
    // SAFETY: the block is from `malloc` and no longer used, or it is null, whose size of zero has no class.
    unsafe {
        let class = malloc_usable_size(block).wrapping_sub(SMALLEST_BYTES) / STEP_BYTES;
        if class >= CLASSES || LISTS[class].bytes >= LIST_BYTES_MAX {
            return free(block);
        }

        *block.cast() = LISTS[class].first;
        LISTS[class].first = block;
        LISTS[class].bytes += capacity(class);
    }
}

unsafe extern "C" fn zeroed(context: Context, count: usize, item_bytes: usize) -> Block {
    let bytes = count.saturating_mul(item_bytes);

    // SAFETY: a block that is not null has at least the requested size.
    unsafe {
        if bytes >= capacity(CLASSES) {
            return calloc(count, item_bytes);
        }

        let block = allocate(context, bytes);
        if !block.is_null() {
            block.cast::<u8>().write_bytes(0, bytes);
        }
        block
    }
}

unsafe extern "C" fn resize(context: Context, block: Block, bytes: usize) -> Block {
    // SAFETY: the block is from `malloc`. Python expects a block even for zero bytes.
    unsafe { if block.is_null() { allocate(context, bytes) } else { realloc(block, bytes.max(1)) } }
}

/// Rust's default allocator would keep a second heap in the same memory.
struct SharedHeap;

#[global_allocator]
static HEAP: SharedHeap = SharedHeap;

// SAFETY: blocks are aligned to `STEP_BYTES`, and requests for more fail.
unsafe impl GlobalAlloc for SharedHeap {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        if layout.align() > STEP_BYTES {
            return null_mut();
        }
        unsafe { allocate(null_mut(), layout.size()).cast() }
    }

    unsafe fn dealloc(&self, block: *mut u8, _: Layout) {
        unsafe { release(null_mut(), block.cast()) };
    }

    unsafe fn realloc(&self, block: *mut u8, _: Layout, bytes: usize) -> *mut u8 {
        unsafe { resize(null_mut(), block.cast(), bytes).cast() }
    }
}
