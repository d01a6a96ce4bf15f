//! The entry point: parses, binds and executes a request, and encodes the reply.

use millrace_postgres_calls::{Answer, Arguments, Column, Command, Error, Formats, Request, StoredTable, reply_head};

use crate::bind::binder::{Binder, Parameters, Query};
use crate::context::Context;
use crate::error::{Result, fail, sqlstate, unsupported};
use crate::output::{put_copy, put_rows};
use crate::plan::{Expr, Plan};
use crate::plan_cache::{GenericPlan, PlanCache};
use crate::run::executor::Executor;
use crate::settings;
use crate::storage::Storage;
use crate::syntax::ast::{CopyFormat, Statement};
use crate::syntax::first_statement;
use crate::values::types::Type;
use crate::values::value::Value;
use crate::values::{binary, text};

/// As in PostgreSQL.
const COLUMNS_MAX: usize = 1_664;

/// Answers the statements of one tenant. When its tables or their schemas change, it needs a new engine.
#[derive(Default)]
pub struct Engine {
    tables: Vec<StoredTable>,
    plans: PlanCache,
}

impl Engine {
    pub fn new(tables: Vec<StoredTable>) -> Self {
        Self { tables, plans: PlanCache::default() }
    }

    /// Answers the first statement of a request. The reply is a line of JSON, followed by `DataRow` messages.
    ///
    /// A request without arguments is only described, and opens no table.
    pub fn answer(&mut self, request: &Request, storage: &dyn Storage) -> Vec<u8> {
        self.try_answer(request, storage).unwrap_or_else(|error| reply_head(&Err(*error)))
    }

    fn try_answer(&mut self, request: &Request, storage: &dyn Storage) -> Result<Vec<u8>> {
        let context = &Context::new(request, &self.tables, storage, request.settings.time_zone())?;

        let is_prepared = request.prepared_in_zone.is_some();
        if let Some(arguments) = &request.arguments
            && is_prepared
            && !request.is_aborted
            && let Some(plan) = self.plans.get(request, || generic_plan(context))
            && let Ok(mut executor) = executor_for(plan, arguments, context)
        {
            let mut reply = plan.reply_head.clone();
            storage.open_tables(&plan.stored_tables);
            put_rows(&mut executor, &plan.query, &arguments.result_formats, &mut reply)?;
            return Ok(reply);
        }

        let mut rows = Vec::new();
        let answer = execute(context, &mut rows)?;
        Ok([reply_head(&Ok(answer)), rows].concat())
    }
}

/// Plans a `SELECT` without the values of its parameters. Returns `None` if the plan needs them, as for `LIMIT $1`, or if
/// the statement has an error, which [`execute`] then reports.
fn generic_plan(context: &Context<'_>) -> Option<GenericPlan> {
    let request = context.request;
    let (Statement::Query(query, Command::Select), None) = first_statement(&request.text).ok()? else { return None };
    let types = parameter_types(request).ok()?;
    if types.contains(&Type::Unknown) {
        return None;
    }

    let prepare_context = context.when_prepared().ok()?;
    let mut binder = Binder::new(Executor::new(context), &prepare_context, types, Parameters::Generic);
    let query = binder.query(&query).ok()?;
    let answer = Answer {
        command: Command::Select,
        parameter_types: request.parameter_types.clone(),
        columns: describe_columns(&query).ok()?,
        ..Answer::default()
    };
    Some(GenericPlan {
        query,
        derived_parameters: binder.derived_parameters,
        is_slot_used: binder.executor.is_used,
        stored_tables: Vec::from_iter(binder.stored_tables),
        reply_head: reply_head(&Ok(answer)),
    })
}

/// Computes the parameters of a generic plan. An error here need not fail the statement, because it may be in a branch
/// that no row reaches.
fn executor_for<'a>(plan: &GenericPlan, arguments: &Arguments, context: &'a Context<'a>) -> Result<Executor<'a>> {
    let mut executor = Executor::new(context);
    executor.slots.resize(plan.is_slot_used.len(), Value::Null);
    executor.is_used.clone_from(&plan.is_slot_used);

    let types = parameter_types(context.request)?;
    if arguments.values.len() != types.len() {
        return fail(sqlstate::UNDEFINED_PARAMETER, "the statement needs one value for each parameter");
    }
    executor.parameters = decode_arguments(arguments, &types, context)?;
    for expr in &plan.derived_parameters {
        let value = executor.eval(expr)?;
        executor.parameters.push(value);
    }
    Ok(executor)
}

/// Describes a statement, or plans it for the values of its parameters and runs it.
fn execute(context: &Context<'_>, rows: &mut Vec<u8>) -> Result<Answer> {
    let request = context.request;
    let prepare_context = &context.when_prepared()?;

    let (statement, next) = first_statement(&request.text)?;
    if request.is_whole {
        check_syntax(&request.text, next)?;
    }

    let may_end_transaction = matches!(&statement, Statement::Command(command) if command.runs_when_aborted());
    if request.is_aborted && !may_end_transaction {
        return Err(Error::aborted().into());
    }

    let types = parameter_types(request)?;
    let parameters = match &request.arguments {
        Some(arguments) => Parameters::Values(decode_arguments(arguments, &types, context)?),
        None => Parameters::Described,
    };
    let mut binder = Binder::new(Executor::new(context), prepare_context, types, parameters);

    let (mut command, query) = match &statement {
        Statement::Copy(query, options) => {
            (Command::Copy { is_binary: options.format == CopyFormat::Binary, rows: 0 }, Some(binder.query(query)?))
        }
        Statement::SetConfig(query) => {
            context.may_change_setting.set(true);
            (Command::Select, Some(binder.query(query)?))
        }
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

            context.storage.open_tables(&Vec::from_iter(binder.stored_tables));
            if let (Statement::Copy(_, options), Command::Copy { rows: count, .. }) = (&statement, &mut command) {
                *count = put_copy(&mut binder.executor, &query, options, rows)?;
            } else {
                put_rows(&mut binder.executor, &query, formats, rows)?;
            }
        }
    }

    let parameter_types = binder.parameter_types.into_iter().map(Type::oid).collect();
    Ok(Answer { command, next, parameter_types, columns, side_effect: context.side_effect.take(), ..Answer::default() })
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

fn parameter_types(request: &Request) -> Result<Vec<Type>> {
    request.parameter_types.iter().map(|oid| parameter_type(*oid)).collect()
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
