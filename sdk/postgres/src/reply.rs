//! Takes a request through parsing, binding and running, and writes its reply.

use millrace_postgres_calls::{
    Answer, Arguments, Column, Command, Error, Formats, ROWS_BYTES_MAX, Request, StoredTable, reply_head,
};

use crate::bind::binder::{Binder, Query};
use crate::context::Context;
use crate::error::{Result, SYNTAX, TOO_LARGE, fail, unsupported};
use crate::plan::{Expr, Plan};
use crate::run::executor::Machine;
use crate::settings;
use crate::storage::Storage;
use crate::syntax::ast::Statement;
use crate::syntax::first_statement;
use crate::values::types::Type;
use crate::values::value::Value;
use crate::values::{binary, text};

/// As in PostgreSQL.
const COLUMNS_MAX: usize = 1_664;

pub fn answer(request: &Request, tables: &[StoredTable], storage: &dyn Storage) -> Vec<u8> {
    let mut rows = Vec::new();
    match execute(request, tables, storage, &mut rows) {
        Ok(answer) => [reply_head(&Ok(answer)), rows].concat(),
        Err(error) => reply_head(&Err(*error)),
    }
}

fn execute(request: &Request, tables: &[StoredTable], storage: &dyn Storage, rows: &mut Vec<u8>) -> Result<Answer> {
    let zone = request.settings.time_zone();
    let context = &Context::new(request, tables, zone)?;
    let when_prepared = &Context::new(request, tables, request.prepared_in_zone.as_deref().unwrap_or(zone))?;
    let (statement, next) = first_statement(&request.text)?;
    check_syntax(&request.text, next.filter(|_| request.is_whole))?;
    let may_end_transaction = matches!(&statement, Statement::Command(command) if command.runs_when_aborted());
    if request.is_aborted && !may_end_transaction {
        return Err(Error::aborted().into());
    }
    let parameter_types = request.parameter_types.iter().map(|id| parameter_type(*id)).collect::<Result<Vec<_>>>()?;
    let mut binder = Binder {
        machine: Machine { context, storage, slots: Vec::new(), is_used: Vec::new() },
        when_prepared,
        scopes: Vec::new(),
        calls: Default::default(),
        arguments: request.arguments.as_ref().map(|given| values(given, &parameter_types, context)).transpose()?,
        parameter_types,
        stored_tables: Default::default(),
    };
    let (command, query) = match &statement {
        Statement::Query(query, command) => (command.clone(), Some(binder.query(query)?)),
        Statement::Command(command) => (checked(command.clone())?, None),
        Statement::Show(name) => {
            let column = (settings::name(name)?.to_owned(), Expr::constant(request.settings.get(name), Type::Text));
            (Command::Show, Some(Query { plan: Plan::unit(), columns: vec![column] }))
        }
    };
    if let Some(at) = binder.parameter_types.iter().position(|of| *of == Type::Unknown) {
        return fail("42P18", format!("could not determine data type of parameter ${}", at + 1));
    }
    let column = |(name, expr): &(String, Expr)| Column {
        name: name.clone(),
        type_id: expr.of.id(),
        bytes: expr.of.bytes(),
        modifier: expr.modifier,
    };
    let columns: Vec<_> = query.iter().flat_map(|query| &query.columns).map(column).collect();
    if columns.len() > COLUMNS_MAX {
        return fail("54011", format!("a result can have at most {COLUMNS_MAX} columns"));
    }
    if let Some((query, Arguments { result_formats, .. })) = query.zip(request.arguments.as_ref()) {
        storage.open_tables(&Vec::from_iter(binder.stored_tables));
        let formats = if command == Command::Select { result_formats } else { &Formats::default() };
        binder.machine.run(&query.plan, &mut |machine| put_row(machine, &query, formats, rows).map(|()| true))?;
    }
    Ok(Answer { command, next, parameter_types: binder.parameter_types.into_iter().map(Type::id).collect(), columns })
}

/// Checks the statements from an offset on. One that is only refused fails in its turn.
fn check_syntax(script: &str, mut next: Option<usize>) -> Result<()> {
    while let Some(start) = next {
        next = match first_statement(&script[start..]) {
            Ok((_, following)) => following.map(|offset| start + offset),
            Err(error) if error.code == SYNTAX => {
                return Err(Error { offset: error.offset.map(|offset| start + offset), ..*error }.into());
            }
            Err(_) => None,
        };
    }
    Ok(())
}

fn parameter_type(id: u32) -> Result<Type> {
    let known = if id == 0 { Some(Type::Unknown) } else { Type::with_id(id) };
    known.map_or_else(|| unsupported(format_args!("parameters of the type with OID {id}")), Ok)
}

fn values(given: &Arguments, types: &[Type], context: &Context<'_>) -> Result<Vec<Value>> {
    let value = |(at, (bytes, of)): (usize, (&Option<Vec<u8>>, &Type))| match bytes {
        None => Ok(Value::Null),
        Some(bytes) if given.formats.is_binary(at) => binary::read(bytes, *of, context),
        Some(bytes) => text::read(text::checked_text(bytes)?, *of, context),
    };
    given.values.iter().zip(types).enumerate().map(value).collect()
}

fn checked(mut command: Command) -> Result<Command> {
    if let Command::Set { name, .. } | Command::Reset(Some(name)) = &mut command {
        *name = settings::name(name)?.to_owned();
    }
    if let Command::Set { name, value: Some(value), .. } = &mut command {
        *value = settings::value(name, value)?;
    }
    Ok(command)
}

/// Appends the message `DataRow`.
fn put_row(machine: &mut Machine<'_>, query: &Query, formats: &Formats, out: &mut Vec<u8>) -> Result<()> {
    out.push(b'D');
    let start = out.len();
    out.extend([0; 4].into_iter().chain((query.columns.len() as u16).to_be_bytes()));
    for (at, (_, column)) in query.columns.iter().enumerate() {
        let value = machine.eval(column)?;
        binary::put_counted(out, &value, |out| match formats.is_binary(at) {
            true => binary::write(&value, column.of, out),
            false => text::write(&value, column.of, machine.context).map(|text| out.extend(text.into_bytes())),
        })?;
    }
    let length = (out.len() - start) as u32;
    out[start..start + 4].copy_from_slice(&length.to_be_bytes());
    if out.len() > ROWS_BYTES_MAX {
        let limit = ROWS_BYTES_MAX >> 20;
        return fail(
            TOO_LARGE,
            format!("the result is larger than {limit} MiB: add a LIMIT, or read all rows with GET /tables/NAME"),
        );
    }
    Ok(())
}
