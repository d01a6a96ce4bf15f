//! Imports the interface `millrace:app/files`, which the Rust SDK does not.
#![expect(unsafe_code, reason = "a call of the component ABI")]

/// A string or a list, as the canonical ABI lays it out.
#[repr(C)]
struct List<T> {
    start: *mut T,
    len: usize,
}

#[link(wasm_import_module = "millrace:app/files@0.4.0")]
unsafe extern "C" {
    #[link_name = "all"]
    fn all_files(files: *mut List<[List<u8>; 2]>);
}

impl<T> List<T> {
    fn take(self) -> Vec<T> {
        if self.len == 0 {
            return Vec::new();
        }
        // SAFETY: only the host fills a list, in memory that this component's `cabi_realloc` allocated for its length.
        unsafe { Vec::from_raw_parts(self.start, self.len, self.len) }
    }
}

/// Returns the names and contents of the component's files, sorted by name.
pub(crate) fn all() -> Vec<(String, Vec<u8>)> {
    let mut files = List { start: std::ptr::null_mut(), len: 0 };
    // SAFETY: `files` has the layout of `list<file>`.
    unsafe { all_files(&raw mut files) };
    let files = files.take().into_iter();
    files.map(|[name, content]| (String::from_utf8_lossy(&name.take()).into_owned(), content.take())).collect()
}
