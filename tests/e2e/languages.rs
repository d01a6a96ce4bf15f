//! Applications in all languages, and the tutorials that teach them.

mod features;
mod projects;
mod source_commands;
mod tutorial;
mod variables;
