//! Tests of keys and tags.

use super::*;

/// Writes `@` for the marker.
fn marked(text: &str) -> String {
    text.replace('@', QUOTED_MARKER)
}

#[test]
fn a_key_has_one_text_whichever_language_wrote_it() {
    for (written, expected) in [
        ("\"a\"", "\"a\""),
        (r#""\u00e4\/\n""#, "\"ä/\\n\""),
        (r#""a\uD83D\ud83d\ude00\udE00""#, "\"a\\ud83d😀\\ude00\""),
        ("1.0", "1"),
        ("-0", "0"),
        ("1e2", "100"),
        ("1.5", "1.5"),
        ("89014103211118510721", "89014103211118510721"),
        ("[1.0, \"b\"]", "[1,\"b\"]"),
        (r#"{"b": 1, "a!": 2, "a": null}"#, r#"{"a":null,"a!":2,"b":1}"#),
        (r#"{@:["tuple",[1,{@:["tuple",[]]}]]}"#, "[1,[]]"),
        (r#"{@:["set",[2.0,1],"frozen"]}"#, r#"{@:["set",[1,2],"frozen"]}"#),
    ] {
        assert_eq!(canonical(&marked(written)).unwrap(), marked(expected));
    }
    for wrong in ["nope", r#"[{@:["opaque","Order","AA=="]}]"#, &format!("{}{}", "[".repeat(300), "]".repeat(300))] {
        assert!(canonical(&marked(wrong)).is_err(), "{wrong}");
    }
}

/// State of earlier releases is stored by the text that `serde_json` gave.
#[test]
fn a_key_that_serde_json_can_read_keeps_its_text() {
    let doubles = (1..500).map(|number| (f64::from(number).sqrt() + 0.5_f64.sqrt()) * 10_f64.powi(number % 60 - 30));
    let doubles = doubles.filter(|double| double.fract() != 0.0 || *double > 1e16).map(|double| format!("{double:e}"));
    let texts =
        (0..0x250).filter_map(char::from_u32).map(|letter| format!("{{\"b\":0,\"\\u{:04x}\":1}}", letter as u32));
    for key in doubles.chain(texts) {
        let value: Value = serde_json::from_str(&key).unwrap();
        let sorted = value.as_object().map(|fields| fields.iter().collect::<std::collections::BTreeMap<_, _>>());
        let expected = sorted.map_or_else(|| value.to_string(), |fields| serde_json::to_string(&fields).unwrap());
        assert_eq!(canonical(&key).unwrap(), expected);
    }
}

#[test]
fn a_sink_gets_the_plain_form_of_each_tag() {
    for (tagged, expected) in [
        (r#"{"a": [1, 2]}"#, r#"{"a": [1, 2]}"#),
        (r#"[{@:["date","2024-01-02"]},@]"#, r#"["2024-01-02",@]"#),
        (r#"{"n":{@:["number","89014103211118510721"]}}"#, r#"{"n":89014103211118510721}"#),
        (r#"{@:["map",[[200,{@:["set",[1]]}],[null,2],["a",3]],"Counter"]}"#, r#"{"200":[1],"null":2,"a":3}"#),
    ] {
        assert_eq!(plain(&marked(tagged)).unwrap(), marked(expected));
    }
    for (tagged, error) in [
        (r#"{@:["map",[[1,0],["1",0]]]}"#, "both be the field \"1\""),
        (r#"{@:["map",[[{@:["tuple",[1]]},0]]]}"#, "the key [1]"),
        (r#"[{@:["opaque","Order","AA=="]}]"#, "a Order cannot be represented"),
    ] {
        assert!(plain(&marked(tagged)).unwrap_err().to_string().contains(error), "{tagged}");
    }
}

#[test]
fn data_from_outside_is_never_a_tag_and_leaves_as_it_came() {
    let forged = marked(r#"{@:["opaque","x",{@:1}]}"#);
    let escaped = forged.replace(MARKER, "\\uFDD0");
    let twice = marked(r#"{@:0,@:["opaque","x",{@:1}]}"#);
    for outside in [&forged, &escaped, &twice] {
        let inside = imported(outside, false).unwrap();
        assert_eq!(Level::of(&inside).unwrap().tag().unwrap().0, "map");
        assert_eq!(plain(&inside).unwrap(), forged);
    }
    let numbers = r#"[9007199254740991,-9007199254740992,0.30000000000000004,"12345678901234567890",{}]"#;
    let inside = imported(numbers, true).unwrap();
    assert_eq!((inside.matches(MARKER).count(), &*plain(&inside).unwrap()), (1, numbers));
}

#[test]
fn half_a_surrogate_pair_is_written_as_the_replacement_character() {
    assert_eq!(unquote(r#""a\ud83d\n\ude00""#).unwrap(), "a\u{fffd}\n\u{fffd}");
}

#[test]
fn an_empty_object_beside_an_escape_stays_empty() {
    let json = r#"{"a":{},"b":["\uf000",{}]}"#;
    assert_eq!(imported(json, false).unwrap(), json);
}
