//! Lets the targets link without libFuzzer, which has their `main`. The gate only compiles them.

fn main() {
    if std::env::var_os("CARGO_FEATURE_TARGETS").is_some() && std::env::var_os("CARGO_FEATURE_LIBFUZZER").is_none() {
        println!("cargo::rustc-link-arg-bins=-Wl,--defsym=main=0");
    }
    println!("cargo::rerun-if-changed=build.rs");
}
