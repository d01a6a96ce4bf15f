//! Applications in all languages, and the tutorials that teach them.

mod features;
mod projects;
mod tutorial;
mod variables;
