//! Procedural macros of the Millrace SDK: `#[derive(Data)]` and `#[millrace::application]`.

mod application;
mod data;

use proc_macro::TokenStream;
use syn::{DeriveInput, ItemFn, parse_macro_input};

/// Lets a struct or an enum travel between operators, be a key, or be kept in state.
///
/// Fields are encoded in declaration order. An enum starts with the index of its variant. All fields must implement
/// `Data`, and the type must implement `Clone`.
///
/// To add a field to a struct that is kept in state, put the field last and mark it `#[data(default)]`. Older values
/// then get the field's `Default`. The struct must be at the end of the state's value: the value itself, the last
/// element of a tuple, or the last field of another struct. It must not be inside a list, a map or a set.
#[proc_macro_derive(Data, attributes(data))]
pub fn derive_data(input: TokenStream) -> TokenStream {
    let input = parse_macro_input!(input as DeriveInput);
    data::derive(&input).unwrap_or_else(syn::Error::into_compile_error).into()
}

/// Makes a function the application's builder: `fn build(env: &Environment, args: &Args) -> Result<()>`.
///
/// On a Wasm target, the crate exports the application. On other targets, the macro leaves the function unchanged so
/// that tests can run it.
#[proc_macro_attribute]
pub fn application(attributes: TokenStream, item: TokenStream) -> TokenStream {
    let function = parse_macro_input!(item as ItemFn);
    application::expand(attributes.into(), &function).unwrap_or_else(syn::Error::into_compile_error).into()
}
