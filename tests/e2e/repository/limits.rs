//! Compares the manual's page of limits with the options' defaults and the constants.
//!
//! A row of the page names an option in its third column, or ends with `<!-- FILE NAME -->`. The file is relative to
//! `host`, and the name is that of a constant, or of a field that the file sets to a number.

use anyhow::{Context, Result, ensure};
use millrace_tests::process::run_to_end;
use millrace_tests::repository;

/// Parses an amount such as `1,000`, `16 MiB` or `128 mb`. Sizes are in bytes, and times in seconds.
fn amount(text: &str) -> Option<u64> {
    let (number, unit) = text.split_once(' ').unwrap_or((text, ""));
    let factor = match unit {
        "" | "s" => 1,
        "min" => 60,
        "KiB" | "kb" => 1 << 10,
        "MiB" | "mb" => 1 << 20,
        "GiB" | "gb" => 1 << 30,
        _ => return None,
    };
    Some(number.replace([',', '_'], "").parse::<u64>().ok()? * factor)
}

/// Evaluates a Rust expression such as `16 * 1024`, `1 << 15` or `Duration::from_secs(60)`.
fn evaluate(expression: &str) -> Option<u64> {
    if let Some(seconds) = expression.strip_prefix("Duration::from_secs(") {
        return amount(seconds.strip_suffix(')')?);
    }
    if let Some((number, bits)) = expression.split_once(" << ") {
        return Some(amount(number)? << amount(bits)?);
    }
    expression.split(" * ").map(amount).product()
}

fn value_in_source(source: &str, name: &str) -> Option<u64> {
    source.lines().find_map(|line| {
        let (_, rest) = line.split_once(&format!(" {name}: "))?;
        let expression = rest.split_once(" = ").map_or(rest, |(_, value)| value);
        evaluate(expression.trim_end_matches([';', ',']))
    })
}

fn value_in_configuration(configuration: &str, option: &str) -> Option<u64> {
    let line = configuration.lines().find(|line| line.starts_with(&format!("{option} = ")))?;
    amount(line.split('"').nth(1)?)
}

#[test]
fn the_page_of_limits_has_the_values_of_the_code() -> Result<()> {
    let page = std::fs::read_to_string(repository::root().join("docs/reference/limits.md"))?;
    let (succeeded, configuration) = run_to_end(&["config"])?;
    ensure!(succeeded, "{configuration}");

    let is_header = |line: &str| line.starts_with("| Limit |") || line.starts_with("| ---");
    for row in page.lines().filter(|line| line.starts_with('|') && !is_header(line)) {
        let cells: Vec<&str> = row.split('|').skip(1).map(str::trim).collect();
        let documented = amount(cells[1]).with_context(|| format!("no amount: {row}"))?;

        let actual = match row.split_once("<!-- ") {
            Some((_, comment)) => {
                let words: Vec<&str> = comment.split(' ').collect();
                let source = std::fs::read_to_string(repository::root().join("host").join(words[0]));
                value_in_source(&source.with_context(|| row.to_owned())?, words[1])
            }
            None => value_in_configuration(&configuration, cells[2].trim_matches('`')),
        };
        assert_eq!(actual, Some(documented), "{row}");
    }
    Ok(())
}
