//! Functions and operators. A function is listed only with all of its overloads that the supported types could choose.

pub mod aggregates;
mod collections;
mod math;
pub mod overload;
mod patterns;
mod strings;
mod system;
mod times;
mod to_char;

use overload::Overload;

pub fn overloads(name: &str) -> Vec<Overload> {
    let families = [
        math::operators,
        math::functions,
        strings::functions,
        patterns::functions,
        times::operators,
        times::functions,
        collections::functions,
        system::functions,
    ];
    families.into_iter().flat_map(|family| family(name)).collect()
}
