//! Functions that SQL calls. Each is an offered operator that answers `[context, calls, types]` with
//! `[context, results]`; see `docs/sql/user-functions.md`. The SQL runtime checks the results against the declared
//! type.

use std::cell::RefCell;
use std::io::BufRead;

use serde::de::{DeserializeOwned, IgnoredAny};
use serde::{Deserialize, Serialize};

use crate::data::DecodeError;
use crate::environment::Environment;
use crate::error::{Error, Result};
use crate::format::{Decode, Encode, Json, Raw};
use crate::operator::RecordBuffer;
use crate::stream::Stream;

/// A function or closure with up to twelve parameters that returns a [`Result`]. `A` is the tuple of its parameters.
pub trait SqlFunction<A, R>: 'static {
    /// The number of parameters.
    const PARAMETERS: usize;

    /// Calls the function.
    fn invoke(&self, arguments: A) -> Result<R>;
}

// serde reads `()` from `null`, not from an empty list.
impl<Function: Fn() -> Result<R> + 'static, R> SqlFunction<[(); 0], R> for Function {
    const PARAMETERS: usize = 0;

    fn invoke(&self, _arguments: [(); 0]) -> Result<R> {
        self()
    }
}

macro_rules! with_parameters {
    () => {};
    ($first:ident $($rest:ident)*) => {
        impl<Function, $first, $($rest,)* R> SqlFunction<($first, $($rest,)*), R> for Function
        where
            Function: Fn($first, $($rest),*) -> Result<R> + 'static,
        {
            const PARAMETERS: usize = [stringify!($first), $(stringify!($rest)),*].len();

            #[allow(non_snake_case, reason = "the arguments are named as their types")]
            fn invoke(&self, ($first, $($rest,)*): ($first, $($rest,)*)) -> Result<R> {
                self($first, $($rest),*)
            }
        }
        with_parameters!($($rest)*);
    };
}
with_parameters!(A B C D E F G H I J K L);

impl Environment {
    /// Offers a function to SQL, which declares it by `CREATE FUNCTION … AS 'component.name'`. It must be deterministic.
    ///
    /// Arguments and the result pass through serde. A parameter that may be `NULL` is an `Option`. Decimals, dates and
    /// times are strings, or types that serde reads from strings.
    ///
    /// ```
    /// # use millrace::prelude::*;
    /// fn functions(env: &Environment, _args: &Args) -> Result<()> {
    ///     env.scalar_function("count_char", |text: String, wanted: char| Ok(text.matches(wanted).count()))?;
    ///     env.table_function("squares", |last: i64| Ok((1..=last).map(|n| (n, n * n))))
    /// }
    /// ```
    pub fn scalar_function<A, R, F>(&self, name: &str, function: F) -> Result<()>
    where
        A: DeserializeOwned + 'static,
        R: Serialize,
        F: SqlFunction<A, R>,
    {
        self.sql_function(name, F::PARAMETERS, move |arguments| function.invoke(arguments))
    }

    /// Like [`scalar_function`](Self::scalar_function), for `RETURNS TABLE(…)`. Each row is a tuple or a struct.
    pub fn table_function<A, R, F>(&self, name: &str, function: F) -> Result<()>
    where
        A: DeserializeOwned + 'static,
        R: IntoIterator<Item: Serialize>,
        F: SqlFunction<A, R>,
    {
        self.sql_function(name, F::PARAMETERS, move |arguments| function.invoke(arguments).map(Vec::from_iter))
    }

    fn sql_function<A: DeserializeOwned + 'static, R: Serialize>(
        &self,
        name: &str,
        parameters: usize,
        function: impl Fn(A) -> Result<R> + 'static,
    ) -> Result<()> {
        let label = format!("SQL function {name}");
        self.operator(name, Raw, |requests: &Stream<Vec<u8>>| {
            let buffer = RefCell::new(Vec::new());
            let responses = requests
                .map_bytes(move |request, out| answer(request, parameters, &function, &mut buffer.borrow_mut(), out));
            Ok(responses.name(label))
        })
    }
}

fn answer<A: DeserializeOwned + 'static, R: Serialize>(
    request: &[u8],
    parameters: usize,
    function: impl Fn(A) -> Result<R>,
    buffer: &mut Vec<u8>,
    out: &mut RecordBuffer<'_>,
) -> Result<()> {
    // The context is most of a request. It is base64, so the first comma follows it, and it is copied without being parsed.
    let (context, rest) = request.split_at({ request }.skip_until(b',')?);
    let calls = match Vec::<A>::deserialize(&mut serde_json::Deserializer::from_slice(rest)) {
        Ok(calls) => calls,
        // The slower reader knows named floats, and explains errors.
        Err(_) => {
            Json::<(IgnoredAny, Vec<A>, IgnoredAny)>::decode(request)
                .map_err(|error| misfit(request, parameters, &error))?
                .1
        }
    };
    buffer.clear();
    buffer.push(b'[');
    for arguments in calls {
        Json::<()>::encode(&function(arguments)?, buffer)?;
        buffer.push(b',');
    }
    buffer.pop_if(|last| *last == b',');
    buffer.extend_from_slice(b"]]");
    out.extend_from_slice(context);
    out.extend_from_slice(buffer);
    Ok(())
}

/// Explains why the arguments cannot be read.
#[cold]
fn misfit(request: &[u8], parameters: usize, error: &DecodeError) -> Error {
    let read = serde_json::from_slice::<(IgnoredAny, Vec<Vec<IgnoredAny>>, IgnoredAny)>(request);
    match read.ok().and_then(|(_, calls, _)| calls.first().map(Vec::len)) {
        Some(declared) if declared != parameters => Error::msg(format_args!(
            "the number of parameters is {parameters} in Rust, but {declared} in CREATE FUNCTION"
        )),
        _ => Error::msg(format_args!("an argument does not fit its parameter (NULL needs an Option): {error}")),
    }
}

#[cfg(test)]
mod tests;
