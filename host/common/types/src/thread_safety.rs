//! Shortens the build by proving only once that a large struct is `Send` or `Sync`.

/// Implements `Send` or `Sync` for a struct, after checking at compile time that every field has that trait.
///
/// This changes nothing about the type. But without an explicit implementation, rustc walks through all nested types
/// again for each future and each REST handler that holds the struct. Use the macro only for the few structs that
/// reach thousands of types, such as those with a Wasmtime engine.
///
/// ```
/// struct Large { name: String }
/// millrace_types::prove_once!(Large { name }: Send + Sync);
/// ```
///
/// A field that lacks the trait is an error, and so is a field that is not listed:
///
/// ```compile_fail
/// struct Large { name: std::rc::Rc<str> }
/// millrace_types::prove_once!(Large { name }: Send);
/// ```
#[macro_export]
macro_rules! prove_once {
    ($name:ident $fields:tt: Send + Sync) => {
        $crate::prove_once!($name $fields: Send);
        $crate::prove_once!($name $fields: Sync);
    };
    ($name:ident { $($field:ident),+ $(,)? }: $marker:ident) => {
        const _: fn(&$name) = |$name { $($field),+ }| {
            fn require<T: ::std::marker::$marker>(_: &T) {}
            $(require($field);)+
        };

        // SAFETY: The pattern above is exhaustive and requires the trait of each field, which is the compiler's own rule.
        #[allow(unsafe_code, reason = "checked at compile time")]
        unsafe impl ::std::marker::$marker for $name {}
    };
}
