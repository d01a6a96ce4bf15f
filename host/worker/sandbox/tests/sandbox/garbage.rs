//! Guests with a garbage-collected heap and exceptions, which have the same limits as any other.

use millrace_sandbox::{GuestError, GuestErrorKind};
use millrace_types::SandboxLimits;

use crate::support::{NODE, assert_works, fixture};
use crate::wat::Guest;

const LIMIT_BYTES: u64 = 16 * 1024 * 1024;

/// Allocates a megabyte that refers to the one before it, if that is `$kept`.
const ALLOCATE: &str = "(struct.new $link (global.get $kept) (array.new_default $bytes (i32.const 1000000)))";

fn guest(body: &str) -> Guest {
    Guest::application().function("process", &format!("{body} (i32.const 16)")).with(
        "(type $bytes (array (mut i8)))
         (type $link (struct (field anyref) (field (ref $bytes))))
         (global $kept (mut anyref) (ref.null any))
         (tag $failed (param i32))",
    )
}

async fn process(body: &str, call_deadline_ms: u64) -> Result<(), GuestError> {
    let guest = guest(body);
    let fixture = fixture(|_| {});
    let limits = SandboxLimits { memory_bytes_max: LIMIT_BYTES, call_deadline_ms, ..SandboxLimits::default() };
    let outcome = fixture.open_with(&guest, limits).await.unwrap().process(NODE, 0, b"x").await.map(drop);
    assert_works(&fixture).await;
    outcome
}

fn repeated(times: u32, code: &str) -> String {
    format!(
        "(local.set $port (i32.const {times}))
         (loop $again {code} (br_if $again (local.tee $port (i32.sub (local.get $port) (i32.const 1)))))"
    )
}

#[tokio::test]
async fn garbage_is_collected_and_the_rest_counts_as_memory() {
    process(&repeated(100, &format!("(drop {ALLOCATE})")), 60_000).await.unwrap();
    let error = process(&repeated(100, &format!("(global.set $kept {ALLOCATE})")), 60_000).await.unwrap_err();
    assert_eq!(error.kind, GuestErrorKind::Memory, "{error}");
    assert!(error.message.contains(&format!("limit {LIMIT_BYTES}")), "{error}");
}

/// Keeps 7 MB alive in a space of 8 MiB, then makes garbage. Returns whether the heap grows within `calls_max` calls.
async fn crowded_heap_grows(limits: SandboxLimits, calls_max: u32) -> bool {
    let small_object = "(struct.new $link (global.get $kept) (array.new_default $bytes (i32.const 1000)))";
    let keep = repeated(6_700, &format!("(global.set $kept {small_object})"));
    let discard = repeated(5_000, &format!("(drop {small_object})"));
    let guest = guest(&format!("(if (ref.is_null (global.get $kept)) (then {keep}) (else {discard}))"));

    let fixture = fixture(|_| {});
    let mut instance = fixture.open_with(&guest, limits).await.unwrap();
    for _ in 0..calls_max {
        instance.process(NODE, 0, b"x").await.unwrap();
        if instance.memory_bytes() >= 32 << 20 {
            return true;
        }
    }
    false
}

#[tokio::test]
async fn a_heap_grows_before_it_is_full() {
    assert!(crowded_heap_grows(SandboxLimits::default(), 2_000).await);
}

#[tokio::test]
async fn a_heap_does_not_grow_early_when_memory_is_scarce() {
    let small_instance = SandboxLimits { memory_bytes_max: 40 << 20, ..SandboxLimits::default() };
    assert!(!crowded_heap_grows(small_instance, 20).await);

    let small_tenant = SandboxLimits { tenant_memory_bytes_max: 60 << 20, ..SandboxLimits::default() };
    assert!(!crowded_heap_grows(small_tenant, 20).await);
}

#[tokio::test]
async fn a_guest_cannot_catch_its_deadline() {
    let endless = format!("(loop $outer (try_table (catch_all $outer) (loop $inner (drop {ALLOCATE}) (br $inner))))");
    assert_eq!(process(&endless, 50).await.unwrap_err().kind, GuestErrorKind::Deadline);
}

#[tokio::test]
async fn an_exception_reaches_its_handler_or_fails_the_call() {
    let caught =
        "(block $handler (result i32) (try_table (catch $failed $handler) (throw $failed (i32.const 7))) unreachable)";
    let checked = format!("(if (i32.ne {caught} (i32.const 7)) (then unreachable))");
    process(&repeated(9, &checked), 60_000).await.unwrap();
    let error = process("(throw $failed (i32.const 7))", 60_000).await.unwrap_err();
    assert_eq!(error.kind, GuestErrorKind::Trap, "{error}");
    assert!(error.message.contains("exception"), "{error}");
}
