//! The repository itself: its layers, its style and its scripts.

mod build_cache;
mod check;
mod ci;
mod install;
mod layers;
mod limits;
mod setup;
mod style;
