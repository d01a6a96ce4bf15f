//! Answers many of SQL's requests with one call of a language (`PROTOCOL.md`).
//!
//! SQL sends a record for each row (`docs/sql/user-functions.md`), so the host can still divide a batch that exceeds a
//! limit, and skip a single row. Only the arguments reach the language. The rest of each row stays here.

use millrace::batch::{BatchWriter, Row};
use millrace::raw::append;
use millrace::{Environment, Error, Raw, Result, Stream};

use super::check_count;
use crate::json;
use crate::layer::Function;

/// Offers a function as an operator that SQL can call.
pub(crate) fn offer(env: &Environment, name: &str, function: Function) -> Result<()> {
    env.operator(name, Raw, |requests: &Stream<Vec<u8>>| {
        let responses = requests.map_rows(move |rows, out| answer(rows, &|input| function.call(input), out));
        Ok(responses.name(format!("SQL function {name}")))
    })
}

/// A request without its arguments. The texts are JSON.
struct Request<'a> {
    timestamp: i64,
    /// `[context,`, with which the response begins too.
    opening: &'a [u8],
    calls: usize,
    types: &'a [u8],
}

/// Writes a response for each request. An operator serves one call site, so all requests have the same types.
fn answer(rows: &[Row<'_>], call: &dyn Fn(&str) -> Result<String>, out: &mut BatchWriter) -> Result<()> {
    let mut input = br#"{"arguments":["#.to_vec();
    let mut requests = Vec::with_capacity(rows.len());
    for row in rows {
        requests.push(read_request(row, &mut input).ok_or_else(malformed)?);
    }
    input.pop_if(|last| *last == b',');

    let count: usize = requests.iter().map(|request| request.calls).sum();
    let mut reply = String::new();
    if count > 0 {
        let types = std::str::from_utf8(requests[0].types)?;
        input.extend_from_slice(format!(r#"],"count":{count},"types":{types}}}"#).as_bytes());
        reply = call(std::str::from_utf8(&input)?)?;
    }

    let results = if reply.is_empty() { Vec::new() } else { json::lines(&reply) };
    check_count(results.len(), count)?;

    let mut remaining = results.as_slice();
    for request in &requests {
        let (own, later) = remaining.split_at(request.calls);
        write_response(request, own, out);
        remaining = later;
    }
    Ok(())
}

#[cold]
fn malformed() -> Error {
    Error::msg("a record is not a request of the form [context, calls, types]: call this function from SQL")
}

/// Splits a request, and appends each of its arguments and a comma to `arguments`. The language parses the values.
fn read_request<'a>(row: &Row<'a>, arguments: &mut Vec<u8>) -> Option<Request<'a>> {
    // The context is Base64, so the first comma follows it.
    let (opening, rest) = row.payload.split_at(memchr::memchr(b',', row.payload)? + 1);

    let mut rest = after(b'[', rest)?;
    let mut calls = 0;
    while let Some(call) = after(b'[', rest) {
        let end = closing_bracket(call)?;
        if end > 0 {
            append(arguments, &call[..end]);
            arguments.push(b',');
        }
        calls += 1;

        rest = &call[end + 1..];
        rest = after(b',', rest).unwrap_or(rest);
    }

    let (_closing, types) = after(b',', after(b']', rest)?)?.split_last()?;
    Some(Request { timestamp: row.timestamp, opening, calls, types })
}

/// Returns what follows a punctuation mark, if the text begins with it.
#[inline(always)]
fn after(mark: u8, text: &[u8]) -> Option<&[u8]> {
    let (first, rest) = text.trim_ascii_start().split_first()?;
    (*first == mark).then_some(rest)
}

/// Returns the position at which an array ends. The text begins after its opening bracket.
fn closing_bracket(text: &[u8]) -> Option<usize> {
    let mut depth = 0_usize;
    let mut position = 0;
    loop {
        match *text.get(position)? {
            b']' if depth == 0 => return Some(position),
            b']' => depth -= 1,
            b'[' => depth += 1,
            b'"' => position = closing_quote(text, position + 1)?,
            _ => {}
        }
        position += 1;
    }
}

/// Returns the end of the string whose content begins at `position`.
fn closing_quote(text: &[u8], mut position: usize) -> Option<usize> {
    loop {
        position += memchr::memchr2(b'"', b'\\', text.get(position..)?)?;
        if text[position] == b'"' {
            return Some(position);
        }
        // Skips the backslash and the character that it escapes.
        position += 2;
    }
}

fn write_response(request: &Request<'_>, results: &[&str], out: &mut BatchWriter) {
    out.begin_row(request.timestamp);

    let response = out.payload();
    append(response, request.opening);
    response.push(b'[');
    for (index, result) in results.iter().enumerate() {
        if index > 0 {
            response.push(b',');
        }
        append(response, result.as_bytes());
    }
    response.extend_from_slice(b"]]");

    out.end_row();
}

#[cfg(test)]
mod tests;
