//! Assembles a typed column from the values and levels of its leaves.
//!
//! Invariant: all leaves below a node agree on where it is null, empty or goes on. Otherwise the file is refused.

use millrace_formats::typed::{Column, Layout};

use super::column::Leaf;
use super::plan::{Levels, Node, Shape};

const DAMAGED: &str = "its definition or repetition levels are damaged";

/// `outer` has the levels of the innermost list around the node: those of its items.
pub fn assemble(node: &Node, leaves: &[Leaf], outer: Levels) -> Result<Column, String> {
    let own = &leaves[node.columns.clone()];
    let (inner, layout, parts) = match &node.shape {
        Shape::Scalar => return with_nulls(own[0].values()?, &own[0], node.defined, outer),
        Shape::Record(fields) => (outer, Layout::Struct, fields),
        Shape::Repeated { level, parts } => ((node.defined + 1, *level), Layout::List, parts),
    };
    let children = parts.iter().map(|part| assemble(part, leaves, inner)).collect::<Result<Vec<_>, _>>()?;
    let mut shapes = own.iter().map(|leaf| shape(leaf, layout, node.defined, (outer, inner)));
    let first = shapes.next().ok_or(DAMAGED)?;
    let items = first.offsets.last().map_or(first.len, |end| *end as usize);
    if shapes.any(|other| other != first)
        || children.iter().any(|child| child.len != items)
        || first.offsets.first() > Some(&0)
    {
        return Err(DAMAGED.to_owned());
    }
    if layout == Layout::List && children.len() == 2 && !children[0].validity.is_empty() {
        return Err("the key of a map is null".to_owned());
    }
    Ok(Column { children, ..first })
}

fn levels(leaf: &Leaf) -> impl Iterator<Item = Levels> {
    let at = |levels: &[i16], at: usize| levels.get(at).copied().unwrap_or(0);
    (0..leaf.levels).map(move |level| (at(&leaf.definitions, level), at(&leaf.repetitions, level)))
}

/// Returns whether the levels of a value begin an item of the list with these levels.
fn begins((defined, repeated): Levels, list: Levels) -> bool {
    defined >= list.0 && repeated <= list.1
}

/// Returns the bits of the slots that are not null, or none if no slot is.
fn validity(defined: &[i16], least: i16) -> Vec<u8> {
    if defined.iter().fold(true, |all, level| all & (*level >= least)) {
        return Vec::new();
    }
    let byte = |eight: &[i16]| eight.iter().rfold(0, |bits, level| bits << 1 | u8::from(*level >= least));
    let (whole, rest) = defined.as_chunks::<8>();
    whole.iter().map(|eight| byte(eight)).chain((!rest.is_empty()).then(|| byte(rest))).collect()
}

/// Returns a list or a record without its children.
fn shape(leaf: &Leaf, layout: Layout, least: i16, (outer, inner): (Levels, Levels)) -> Column {
    let (mut defined, mut offsets, mut items) = (Vec::new(), Vec::new(), 0);
    for value in levels(leaf) {
        if begins(value, outer) {
            defined.push(value.0);
            offsets.push(items);
        }
        items += u32::from(begins(value, inner));
    }
    offsets.push(items);
    offsets.retain(|_| layout == Layout::List);
    Column {
        len: defined.len(),
        validity: validity(&defined, least),
        offsets,
        ..Column::with_children(layout, Vec::new())
    }
}

/// Gives each null among the values a slot.
fn with_nulls(values: Column, leaf: &Leaf, least: i16, outer: Levels) -> Result<Column, String> {
    if values.len == leaf.levels && leaf.repetitions.is_empty() {
        return Ok(values);
    }
    let nested: Vec<i16>;
    let defined = if leaf.repetitions.is_empty() {
        &leaf.definitions
    } else {
        nested = levels(leaf).filter(|value| begins(*value, outer)).map(|(defined, _)| defined).collect();
        &nested
    };
    let (mut column, mut taken) = (Column::with_children(values.layout, Vec::new()), 0);
    column.values.reserve(values.layout.value_bytes(defined.len()).unwrap_or(values.values.len()));
    while column.len < defined.len() {
        let rest = &defined[column.len..];
        // Whole blocks are compared with vector instructions.
        let is_full = |block: &&[i16; 32]| block.iter().fold(true, |all, level| all & (*level >= least));
        let full = 32 * rest.as_chunks().0.iter().take_while(is_full).count();
        let present = full + rest[full..].iter().take_while(|level| **level >= least).count();
        if taken + present > values.len {
            return Err(DAMAGED.to_owned());
        }
        column.extend(&values, taken..taken + present);
        column.pad(rest[present..].iter().take_while(|level| **level < least).count());
        taken += present;
    }
    if taken != values.len {
        return Err(DAMAGED.to_owned());
    }
    Ok(Column { validity: validity(defined, least), ..column })
}
