//! Tunes glibc's allocator.

/// Minimum size of blocks that are returned to the system when they are freed, in bytes. Checkpoints use such blocks.
const LARGE_BLOCK_BYTES: libc::c_int = 256 * 1024;

/// Maximum free memory at the end of a heap, in bytes.
const FREE_BYTES_MAX: libc::c_int = 4 * 1024 * 1024;

/// By default nearly every thread gets its own arena. After large blocks are freed, the arenas also hold blocks of up to
/// 32 MiB. A process with large state then uses up to twice the memory.
pub(super) fn limit_heaps() {
    // The user has configured the allocator.
    if std::env::vars_os().any(|(name, _)| name.to_string_lossy().starts_with("MALLOC_")) {
        return;
    }

    let cores = std::thread::available_parallelism().map_or(1, usize::from);
    let heaps = libc::c_int::try_from(cores.max(2)).unwrap_or(libc::c_int::MAX);
    let limits = [
        (libc::M_ARENA_MAX, heaps),
        (libc::M_MMAP_THRESHOLD, LARGE_BLOCK_BYTES),
        (libc::M_TRIM_THRESHOLD, FREE_BYTES_MAX),
    ];
    for (limit, value) in limits {
        #[expect(unsafe_code, reason = "only C has a function for it")]
        // SAFETY: `mallopt` only sets an allocator parameter, and this process has no other threads yet.
        unsafe {
            libc::mallopt(limit, value);
        }
    }
}

/// Keyed state consists of small blocks, which glibc keeps after they are freed.
pub(super) fn release_free() {
    #[expect(unsafe_code, reason = "only C has a function for it")]
    // SAFETY: `malloc_trim` takes the allocator's locks, and changes only pages that hold no allocated blocks.
    unsafe {
        libc::malloc_trim(0);
    }
}
