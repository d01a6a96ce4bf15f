//! `just fuzz sql-json` and `just fuzz sql-csv` search these targets with libFuzzer.
#![no_main]

use std::cell::RefCell;

use sql_fuzz::Readers;

thread_local! {
    static READERS: RefCell<Readers> = RefCell::new(match std::env::var("MILLRACE_FUZZ_TARGET").as_deref() {
        Ok("sql-json") => Readers::json(),
        Ok("sql-csv") => Readers::csv(),
        _ => panic!("set MILLRACE_FUZZ_TARGET to sql-json or sql-csv"),
    });
}

libfuzzer_sys::fuzz_target!(|record: &[u8]| {
    READERS.with_borrow_mut(|readers| readers.compare(record));
});
