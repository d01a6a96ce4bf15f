//! The entry point: parses, binds and executes a request, and encodes the reply.

use millrace_postgres_calls::{
    Answer, Arguments, Column, Command, Error, Formats, ROWS_BYTES_MAX, Request, StoredTable, reply_head,
};

use crate::bind::binder::{Binder, Query};
use crate::context::Context;
use crate::error::{Result, fail, sqlstate, unsupported};
use crate::plan::{Expr, Plan};
use crate::run::executor::Executor;
use crate::settings;
use crate::storage::Storage;
use crate::syntax::ast::Statement;
use crate::syntax::first_statement;
use crate::values::types::Type;
use crate::values::value::Value;
use crate::values::{binary, text};

/// As in PostgreSQL.
const COLUMNS_MAX: usize = 1_664;

/// Answers the first statement of a request. The reply is a line of JSON, followed by `DataRow` messages.
///
/// A request without arguments is only described, and does not touch `storage`.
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
    let prepare_context = &Context::new(request, tables, request.prepared_in_zone.as_deref().unwrap_or(zone))?;

    let (statement, next) = first_statement(&request.text)?;
    if request.is_whole {
        check_syntax(&request.text, next)?;
    }

    let may_end_transaction = matches!(&statement, Statement::Command(command) if command.runs_when_aborted());
    if request.is_aborted && !may_end_transaction {
        return Err(Error::aborted().into());
    }

    let parameter_types = request.parameter_types.iter().map(|oid| parameter_type(*oid)).collect::<Result<Vec<_>>>()?;
    let arguments = match &request.arguments {
        Some(arguments) => Some(decode_arguments(arguments, &parameter_types, context)?),
        None => None,
    };
    let mut binder = Binder::new(Executor::new(context, storage), prepare_context, parameter_types, arguments);

    let (command, query) = match &statement {
        Statement::Query(query, command) => (command.clone(), Some(binder.query(query)?)),
        Statement::Command(command) => (normalize_setting(command.clone())?, None),
        Statement::Show(name) => {
            let column = (settings::name(name)?.to_owned(), Expr::constant(request.settings.get(name), Type::Text));
            (Command::Show, Some(Query { plan: Plan::unit(), columns: vec![column] }))
        }
    };

    if let Some(index) = binder.parameter_types.iter().position(|ty| *ty == Type::Unknown) {
        return fail(
            sqlstate::INDETERMINATE_DATATYPE,
            format!("could not determine data type of parameter ${}", index + 1),
        );
    }

    let mut columns = Vec::new();
    if let Some(query) = query {
        columns = describe_columns(&query)?;

        if let Some(arguments) = &request.arguments {
            // `SHOW` and cursors always use the text format.
            let formats = if command == Command::Select { &arguments.result_formats } else { &Formats::default() };

            storage.open_tables(&Vec::from_iter(binder.stored_tables));
            binder.executor.run(&query.plan, &mut |executor| {
                put_row(executor, &query, formats, rows)?;
                Ok(true)
            })?;
        }
    }

    Ok(Answer { command, next, parameter_types: binder.parameter_types.into_iter().map(Type::oid).collect(), columns })
}

/// Parses the rest of a script, because PostgreSQL runs none of it if any statement has a syntax error. Other errors
/// are left until their statement runs.
fn check_syntax(script: &str, mut next: Option<usize>) -> Result<()> {
    while let Some(start) = next {
        next = match first_statement(&script[start..]) {
            Ok((_, following)) => following.map(|offset| start + offset),
            Err(error) if error.code == sqlstate::SYNTAX_ERROR => {
                return Err(Error { offset: error.offset.map(|offset| start + offset), ..*error }.into());
            }
            Err(_) => None,
        };
    }
    Ok(())
}

/// A client sends the OID 0 to have the type inferred.
fn parameter_type(oid: u32) -> Result<Type> {
    if oid == 0 {
        return Ok(Type::Unknown);
    }
    match Type::from_oid(oid) {
        Some(ty) => Ok(ty),
        None => unsupported(format_args!("parameters of the type with OID {oid}")),
    }
}

fn decode_arguments(arguments: &Arguments, types: &[Type], context: &Context<'_>) -> Result<Vec<Value>> {
    let mut values = Vec::new();
    for (index, (bytes, ty)) in arguments.values.iter().zip(types).enumerate() {
        values.push(match bytes {
            None => Value::Null,
            Some(bytes) if arguments.formats.is_binary(index) => binary::read(bytes, *ty, context)?,
            Some(bytes) => text::read(text::checked_text(bytes)?, *ty, context)?,
        });
    }
    Ok(values)
}

fn describe_columns(query: &Query) -> Result<Vec<Column>> {
    if query.columns.len() > COLUMNS_MAX {
        return fail(sqlstate::TOO_MANY_COLUMNS, format!("a result can have at most {COLUMNS_MAX} columns"));
    }

    let columns = query.columns.iter().map(|(name, expr)| Column {
        name: name.clone(),
        type_id: expr.ty.oid(),
        bytes: expr.ty.bytes(),
        modifier: expr.modifier,
    });
    Ok(columns.collect())
}

/// Validates the name and value in `SET` and `RESET`, and gives them their canonical spelling.
fn normalize_setting(mut command: Command) -> Result<Command> {
    if let Command::Set { name, .. } | Command::Reset(Some(name)) = &mut command {
        *name = settings::name(name)?.to_owned();
    }
    if let Command::Set { name, value: Some(value), .. } = &mut command {
        *value = settings::value(name, value)?;
    }
    Ok(command)
}

/// Appends the message `DataRow`.
fn put_row(executor: &mut Executor<'_>, query: &Query, formats: &Formats, out: &mut Vec<u8>) -> Result<()> {
    out.push(b'D');
    let start = out.len();
    // The length is filled in below.
    out.extend([0; 4]);
    out.extend((query.columns.len() as u16).to_be_bytes());

    for (index, (_, column)) in query.columns.iter().enumerate() {
        let value = executor.eval(column)?;
        binary::put_length_prefixed(out, &value, |out| {
            if formats.is_binary(index) {
                return binary::write(&value, column.ty, out);
            }
            out.extend(text::write(&value, column.ty, executor.context)?.into_bytes());
            Ok(())
        })?;
    }

    let length = (out.len() - start) as u32;
    out[start..start + 4].copy_from_slice(&length.to_be_bytes());
    if out.len() > ROWS_BYTES_MAX {
        let limit = ROWS_BYTES_MAX >> 20;
        return fail(
            sqlstate::PROGRAM_LIMIT_EXCEEDED,
            format!("the result is larger than {limit} MiB: add a LIMIT, or read all rows with GET /tables/NAME"),
        );
    }
    Ok(())
}
