//! Compares what is shown with values that the SDK has written.

use std::collections::BTreeMap;

use proptest::prelude::*;
use serde::Serialize;
use serde_json::Value;

use millrace::data::fingerprint;
use millrace::{Data, Fields};
use millrace_inspect::{ShownEntry, StateType};

#[derive(Debug, Clone, Data, Serialize)]
struct Id(u64);

#[derive(Debug, Clone, Data, Serialize)]
enum Step {
    Wait,
    Go(i8, char),
    Pay { r#type: String, id: Id },
}

#[derive(Debug, Clone, Data, Serialize)]
struct Order {
    steps: Vec<Step>,
    note: Option<(bool, i32)>,
    price: f64,
}

#[derive(Debug, Clone, Data, Serialize)]
struct Tree {
    order: Order,
    children: Vec<Tree>,
}

fn orders() -> impl Strategy<Value = Order> {
    let step = prop_oneof![
        Just(Step::Wait),
        any::<(i8, char)>().prop_map(|(far, sign)| Step::Go(far, sign)),
        any::<(String, u64)>().prop_map(|(text, id)| Step::Pay { r#type: text, id: Id(id) }),
    ];
    let parts = (prop::collection::vec(step, 0..200), any::<Option<(bool, i32)>>(), prop::num::f64::NORMAL);
    parts.prop_map(|(steps, note, price)| Order { steps, note, price })
}

fn state_of<K: Data, V: Data>() -> StateType {
    StateType::new("any", &format!("value<{},{}>", fingerprint::<K>(), fingerprint::<V>()))
}

fn shown<V: Data>(value: &V) -> String {
    state_of::<(), V>().show(&[], &value.to_bytes()).unwrap().value
}

proptest! {
    #[test]
    fn values_and_keys_have_the_json_that_serde_gives_them(order in orders()) {
        let tree = Tree { order: order.clone(), children: vec![Tree { order: order.clone(), children: vec![] }] };
        assert_eq!(serde_json::from_str::<Value>(&shown(&tree)).unwrap(), serde_json::to_value(&tree).unwrap());
        let key = state_of::<Order, ()>().key.unwrap();
        assert_eq!(key.parse(&serde_json::to_string_pretty(&order).unwrap(), |_| None), [order.to_bytes()]);
    }

    #[test]
    fn any_fingerprint_and_bytes_give_json(
        of in r"(list\(|option<|tuple<|panes<|elements<|A\{|A\[|A\^|a:|\+|unit|u8|string|[,|>)}\]]){0,12}",
        bytes in prop::collection::vec(0..4u8, 0..20),
    ) {
        let entry = StateType::new("any", &format!("list(u8,{of})")).show(&[], &bytes).unwrap();
        serde_json::from_str::<Value>(&entry.value).unwrap();
    }
}

#[test]
fn values_that_json_lacks_stay_exact() {
    let value = (u128::MAX, f32::NAN, f64::NEG_INFINITY, BTreeMap::from([((1u8, 2u8), 0.1f32)]));
    assert_eq!(shown(&value), format!(r#"[{},"NaN","-Infinity",[[[1,2],0.1]]]"#, u128::MAX));
}

#[test]
fn a_row_of_fields_is_a_list() {
    assert_eq!(shown(&(Fields::new(["é", "", "b"]), 7u8)), r#"[["é","","b"],7]"#);
}

#[test]
fn an_old_value_lacks_the_fields_that_were_added() {
    let state = StateType::new("any", "expiring-map<u8,string,A{a:u8,+b:u8}>");
    let entry = ShownEntry { entry: Some("\"k\"".into()), value: r#"{"a":7}"#.into(), expires_at: Some(99) };
    assert_eq!(state.show(b"\x01k", &(99i64, 7u8).to_bytes()), Some(entry));
}

#[test]
fn types_without_end_are_shown_as_bytes() {
    for of in ["value<u8,A{a:A^}>".to_owned(), "list(u8,unit)".to_owned(), "option<".repeat(100_000)] {
        assert_eq!(StateType::new("any", &of).show(&[], b"x").unwrap().value, r#"{"bytes":"78","printable":"x"}"#);
    }
}
