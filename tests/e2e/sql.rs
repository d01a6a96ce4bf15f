//! SQL on real processes: the command line, projects and REST, also through kills.

mod cases;
mod command;
mod projects;
mod queries;
mod rest;
mod shell;
