//! A handwritten guest: it forwards its input, sets a timer, and counts its flushes in its state.

use std::fmt::Write as _;

use millrace_wire::{BatchBuilder, BatchFlags, Change, TimerChange};
use wit_component::{ComponentEncoder, StringEncoding, embed_component_metadata};
use wit_parser::Resolve;

/// Namespace of the timer that every call of `process` sets. The timer emits it as a row.
pub const TIMER_ROW: &[u8] = b"timer";
/// The byte that every flush appends to the only value in the state.
pub const FLUSH_MARK: u8 = b'x';

/// Address of results: all zeros, which means success without a value.
const NOTHING: u32 = 16;
const OPEN_RESULT: u32 = 64;
const GET_RESULT: u32 = 96;
const STATES: u32 = 128;
const NAME: u32 = 256;
const TIMER: u32 = 512;
const CHANGE: u32 = 1024;
const KEYS: u32 = 1536;
const HEAP: u32 = 65_536;
/// The key `k`, encoded as a state key: the length, the key, and an empty sub-key.
const STATE_KEY: [u8; 5] = *b"\x01\0\0\0k";

fn timer() -> Vec<u8> {
    let mut batch = BatchBuilder::new(BatchFlags { timestamped: true, keyed: true });
    batch.push_timer_change(TimerChange { set: true, timestamp: 5, key: b"k", namespace: TIMER_ROW });
    batch.finish().to_vec()
}

fn change() -> Vec<u8> {
    let mut batch = BatchBuilder::new(BatchFlags { timestamped: false, keyed: true });
    batch.push_change(&STATE_KEY, Change::Append(&[FLUSH_MARK]));
    batch.finish().to_vec()
}

fn keys() -> Vec<u8> {
    let mut batch = BatchBuilder::new(BatchFlags { timestamped: false, keyed: true });
    batch.push(None, Some(&STATE_KEY), &[]);
    batch.finish().to_vec()
}

/// Appends the mark to the value of a state.
pub fn put_to(state: u32) -> String {
    format!("(call $put (i32.const {state}) (i32.const {CHANGE}) (i32.const {}))", change().len())
}

/// Sets the event-time timer that emits [`TIMER_ROW`].
pub fn set_timer() -> String {
    format!("(call $set-timers (local.get $node) (i32.const 0) (i32.const {TIMER}) (i32.const {}))", timer().len())
}

/// The code of the guest's functions.
pub struct Relay {
    pub process: String,
    pub flush: String,
    pub turn: String,
    pub timers: String,
    /// Runs before `finish` emits the state.
    pub finish: String,
}

impl Relay {
    pub fn new() -> Self {
        let process = format!(
            "(call $emit (local.get $node) (local.get $port) (local.get $ptr) (local.get $len))
             {}",
            set_timer()
        );
        let timers = "(call $emit (local.get $node) (i32.const 0) (local.get $ptr) (local.get $len))".to_owned();
        Self { process, flush: put_to(0), turn: String::new(), timers, finish: String::new() }
    }

    /// Returns a guest that forwards its input. It emits watermark 10 after records of split 0, and 1,000,000 after
    /// records of other splits. It traps if a record arrives before it knows the split, or if it gets a watermark that
    /// the split never had.
    pub fn of_splits() -> Self {
        let of_split = "(select (i64.const 10) (i64.const 1000000) (i32.eqz (global.get $split)))";
        let process = format!(
            "(call $emit (local.get $node) (local.get $port) (local.get $ptr) (local.get $len))
             (if (i32.lt_s (global.get $split) (i32.const 0)) (then unreachable))
             (call $emit-watermark (local.get $node) {of_split})"
        );
        let turn = format!(
            "(global.set $split (local.get $split))
             (if (i32.eqz (i32.or
               (i64.eq (local.get $watermark) (i64.const {}))
               (i64.eq (local.get $watermark) {of_split}))) (then unreachable))",
            i64::MIN
        );
        Self { process, turn, ..Self::new() }
    }

    fn wat(&self) -> String {
        let Self { process, flush, turn, timers, finish } = self;
        let export = |name: &str, signature: &str, body: &str| {
            format!(
                "(func (export \"millrace:app/operator@0.4.0#{name}\") {signature} (result i32)
                   (global.set $free (i32.const {HEAP})) {body})\n"
            )
        };
        let ok = |body: &str| format!("{body} (i32.const {NOTHING})");
        // The answer to `get` is a batch. Its only row says whether there is a value, and which.
        let finish = format!(
            "{finish}
             (call $get (i32.const 0) (i32.const {KEYS}) (i32.const {}) (i32.const {GET_RESULT}))
             (call $emit (local.get $node) (i32.const 0)
               (i32.load (i32.const {GET_RESULT})) (i32.load (i32.const {})))",
            keys().len(),
            GET_RESULT + 4
        );
        let mut wat = String::from("(module\n");
        for (name, signature) in [
            ("emit", "(param i32 i32 i32 i32)"),
            ("emit-watermark", "(param i32 i64)"),
            ("get", "(param i32 i32 i32 i32)"),
            ("put", "(param i32 i32 i32)"),
            ("set-timers", "(param i32 i32 i32 i32)"),
        ] {
            let _ = writeln!(wat, "(import \"millrace:app/host@0.4.0\" \"{name}\" (func ${name} {signature}))");
        }
        let _ = write!(
            wat,
            "(memory (export \"memory\") 16)
             (global $free (mut i32) (i32.const {HEAP}))
             (global $split (mut i32) (i32.const -1))
             (func (export \"cabi_realloc\") (param i32 i32 i32) (param $size i32) (result i32)
               (global.set $free (i32.and (i32.add (global.get $free) (i32.const 7)) (i32.const -8)))
               (global.get $free)
               (global.set $free (i32.add (global.get $free) (local.get $size))))\n"
        );
        let ten = "(param i32 i32 i32 i32 i32 i32 i32 i32 i32 i32)";
        let batch = "(param $node i32) (param $port i32) (param $ptr i32) (param $len i32)";
        wat.push_str(&export("open", ten, &format!("(i32.const {OPEN_RESULT})")));
        wat.push_str(&export("process", batch, &ok(process)));
        wat.push_str(&export("poll", "(param i32 i32 i32 i32 i32 i32)", "unreachable"));
        wat.push_str(&export("turn", "(param $node i32) (param $split i32) (param $watermark i64)", &ok(turn)));
        wat.push_str(&export("watermark", "(param i32 i64)", &ok("")));
        let due = "(param $node i32) (param $clock i32) (param $watermark i64) (param $ptr i32) (param $len i32)";
        wat.push_str(&export("timers", due, &ok(timers)));
        wat.push_str(&export("pre-barrier", "", &ok("")));
        wat.push_str(&export("flush", "", &ok(flush)));
        wat.push_str(&export("finish", "(param $node i32)", &ok(&finish)));
        let words = |words: &[u32]| words.iter().flat_map(|word| word.to_le_bytes()).collect::<Vec<u8>>();
        for (at, bytes) in [
            (OPEN_RESULT, words(&[0, STATES, 1])),
            // A descriptor: node 1, its name, its fingerprint.
            (STATES, words(&[1, NAME, 5, NAME, 5])),
            (NAME, b"marks".to_vec()),
            (TIMER, timer()),
            (CHANGE, change()),
            (KEYS, keys()),
        ] {
            let escaped = bytes.iter().fold(String::new(), |mut text, byte| {
                let _ = write!(text, "\\{byte:02x}");
                text
            });
            let _ = writeln!(wat, "(data (i32.const {at}) \"{escaped}\")");
        }
        wat.push(')');
        wat
    }

    pub fn component(&self) -> Vec<u8> {
        let mut resolve = Resolve::default();
        let wit = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../sdk/wit");
        let (package, _) = resolve.push_path(wit).expect("the contract parses");
        let world = resolve.select_world(&[package], Some("operators")).expect("the world exists");
        let mut module = wat::parse_str(self.wat()).expect("the WAT parses");
        embed_component_metadata(&mut module, &resolve, world, StringEncoding::UTF8).expect("metadata");
        let mut encoder = ComponentEncoder::default().validate(true).module(&module).expect("a module of the world");
        encoder.encode().expect("a component")
    }
}
