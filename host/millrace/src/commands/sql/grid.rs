//! Lays out rows as lines of aligned columns, with control characters escaped.

use millrace_client::api::SqlColumn;
use millrace_client::api::cells::is_numeric;
use ratatui::text::Span;

use crate::text;

/// A longer value is shown in full, but does not widen the other rows.
const COLUMN_WIDTH_MAX: usize = 80;

/// Returns the names, a rule, and a line for each row.
pub(super) fn lines(columns: &[SqlColumn], rows: impl Iterator<Item = Vec<Option<String>>>) -> Vec<String> {
    let names = columns.iter().map(|column| Some(column.name.clone())).collect();
    let shown = |cell: Option<String>| text::one_line(cell.as_deref().unwrap_or("<NULL>")).replace('\t', "\\t");
    let rows: Vec<Vec<String>> =
        std::iter::once(names).chain(rows).map(|row| row.into_iter().map(shown).collect()).collect();
    let widest = |at| rows.iter().filter_map(|row| row.get(at)).map(|cell: &String| width(cell)).max();
    let widths: Vec<_> = (0..columns.len()).map(|at| widest(at).unwrap_or_default().min(COLUMN_WIDTH_MAX)).collect();
    let line = |row: Vec<String>| {
        let cells = row.into_iter().zip(&widths).zip(columns).map(|((cell, room), column)| {
            let padding = " ".repeat(room.saturating_sub(width(&cell)));
            if is_numeric(column) { padding + &cell } else { cell + &padding }
        });
        cells.collect::<Vec<_>>().join(" | ").trim_end().to_owned()
    };
    let mut lines: Vec<_> = rows.into_iter().map(line).collect();
    lines.insert(1, widths.iter().map(|width| "-".repeat(*width)).collect::<Vec<_>>().join("-+-"));
    lines
}

/// Shortens a line so that it does not wrap on a terminal with this many columns.
pub(super) fn clipped(line: &str, room: usize) -> String {
    if width(line) < room {
        return line.to_owned();
    }
    let ends = line.char_indices().map(|(at, _)| at).take(room);
    let end = ends.take_while(|end| width(&line[..*end]) + 1 < room).last().unwrap_or_default();
    format!("{}…", &line[..end])
}

fn width(text: &str) -> usize {
    Span::raw(text).width()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn wide_characters_line_up_and_control_characters_are_not_obeyed() {
        let columns =
            [("a", "STRING"), ("n", "INT")].map(|(name, of)| SqlColumn { name: name.into(), type_name: of.into() });
        let rows = [vec![Some("東京".into()), Some("7".into())], vec![Some("\u{1b}".into()), None]];
        let expected = ["a      |      n", "-------+-------", "東京   |      7", "\\u{1b} | <NULL>"];
        assert_eq!(lines(&columns, rows.into_iter()), expected);
        assert_eq!(clipped("東京東京", 6), "東京…");
    }
}
