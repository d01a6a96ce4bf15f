//! Calls a module's numeric export as a SQL function. Numbers cross the pipes as JSON, so the adapter needs only one import.

use wasmtime::{Instance, Store, Val, ValType, bail, format_err};

use super::preview1::ModuleData;

/// Calls the function with the comma-separated arguments in each line of stdin, and writes one line for each result.
pub(super) async fn call_for_each_line(
    store: &mut Store<ModuleData>,
    instance: Instance,
    name: &str,
) -> wasmtime::Result<()> {
    let Some(function) = instance.get_func(&mut *store, name) else { bail!("the module exports no function `{name}`") };
    let parameters: Vec<ValType> = function.ty(&*store).params().collect();
    let pipes = store.data().pipes.clone();

    loop {
        pipes.readable().await;
        let Some(input) = pipes.read(usize::MAX) else { return Ok(()) };

        for line in std::str::from_utf8(&input)?.lines() {
            let arguments = parse_arguments(name, line, &parameters)?;
            let mut result = [Val::I32(0)];
            function.call_async(&mut *store, &arguments, &mut result).await?;

            pipes.write_stdout(to_json(result[0]).as_bytes())?;
            pipes.write_stdout(b"\n")?;
        }
    }
}

fn parse_arguments(name: &str, line: &str, parameters: &[ValType]) -> wasmtime::Result<Vec<Val>> {
    let declared = line.split_terminator(',').count();
    if declared != parameters.len() {
        bail!("`{name}` has {} parameters in the module, but {declared} in CREATE FUNCTION", parameters.len());
    }

    let arguments = line.split_terminator(',').zip(parameters).map(|(text, parameter)| {
        from_json(text, parameter).ok_or_else(|| {
            format_err!("the argument {text} does not fit the {parameter} parameter of `{name}`: check CREATE FUNCTION")
        })
    });
    arguments.collect()
}

fn from_json(text: &str, parameter: &ValType) -> Option<Val> {
    // NaN and the infinities are strings.
    let text = text.trim_matches('"');

    match parameter {
        ValType::I32 => text.parse::<i32>().ok().map(Val::from),
        ValType::I64 => text.parse::<i64>().ok().map(Val::from),
        ValType::F32 => text.parse::<f32>().ok().map(Val::from),
        ValType::F64 => text.parse::<f64>().ok().map(Val::from),
        _ => None,
    }
}

fn to_json(value: Val) -> String {
    let float = match value {
        Val::I32(integer) => return integer.to_string(),
        Val::I64(integer) => return integer.to_string(),
        Val::F32(bits) => f64::from(f32::from_bits(bits)),
        Val::F64(bits) => f64::from_bits(bits),
        _ => return "null".to_owned(),
    };

    match float {
        f64::INFINITY => "\"Infinity\"".to_owned(),
        f64::NEG_INFINITY => "\"-Infinity\"".to_owned(),
        _ if float.is_nan() => "\"NaN\"".to_owned(),
        _ => format!("{float:?}"),
    }
}
