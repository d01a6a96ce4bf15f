//! Runs the fuzz targets for descriptions of jobs on seeded variations of valid samples.

use millrace_storage::Manifest;
use millrace_tests::fuzz_jobs;
use millrace_tests::fuzz_targets::{self, FuzzTarget};
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};

const MANIFEST: &str = r#"
application = { name = "a", version = "1", entry = "main" }
components = { main = { path = "main.wasm", limits.memory = "1 MiB" }, other.path = "other.wasm" }
[graph.nodes]
a = { native-source = { connector = "file", options = { paths = ["/a"], b.c = { d.e = [{ f = 1.5 }] } } } }
b = { operator = { function = "f" }, parallelism = 2, max-parallelism = 128 }
c = { operator = { component = "other" }, slot-sharing-group = "g", parallelism = 3 }
[[graph.edges]]
from = "a"
to = "b"
partitioning = "forward"
format = "raw"
[[graph.edges]]
from = "b"
to = "c"
partitioning = "hash"
format = "json"
"#;

const OPTIONS: [&str; 6] = [
    r#"{"name": "orders", "start": 17, "bounded": true, "undecodable": "skip"}"#,
    r#"{"paths": ["/in/**/{a,{b,c}}-[0-9]?*.csv"], "format": "csv", "monitor-interval": "10 s"}"#,
    r#"{"path": "/out", "roll-size": "2 mb"}"#,
    r#"{"url": "http://127.0.0.1:1/a/{name}?b={}"}"#,
    r#"{"kind": "sequence", "rows": 10, "rows-per-second": 100}"#,
    r#"{"properties": {"bootstrap.servers": "127.0.0.1:1"}, "topics": ["a"], "undecodable": {"topic": "b"}}"#,
];

const BODIES: [&str; 3] = [
    r#"{"programArgsList": ["a"], "parallelism": 2, "flinkConfiguration": {"a": "1"}}"#,
    r#"{"0000000000000000000000000000000a": {"parallelism": {"lowerBound": 1, "upperBound": 2}}}"#,
    r#"{"role": "viewer", "name": "ci", "expires-in-seconds": 1}"#,
];

const STATEMENTS: [&str; 2] = [
    "SELECT k, round(avg(d), 1), to_char(max(ts) + '1.5 days', 'FMDD Mon') FROM t WHERE s ~ '^a' OR k IN (1, $1) GROUP BY 1",
    "WITH c AS (SELECT unnest(a) x FROM t) SELECT lag(x, 1) OVER (ORDER BY -x), '{1,2}'::int[], date '2026-01-31' - 9 FROM c",
];

/// Changes a byte or a digit, removes a piece, or repeats a piece: that makes texts deep and long.
fn vary(rng: &mut StdRng, sample: &str) -> Vec<u8> {
    let mut bytes = sample.as_bytes().to_vec();
    for _ in 0..rng.random_range(1..4) {
        let at = rng.random_range(0..bytes.len());
        let piece = at..bytes.len().min(at + rng.random_range(1..12));
        match rng.random_range(0..5) {
            0 => bytes[at] = rng.random(),
            1 => drop(bytes.drain(piece)),
            2 => {
                let repeated = bytes[piece].repeat(1 << rng.random_range(0..11));
                bytes.splice(at..at, repeated);
            }
            _ => {
                if let Some(digit) = bytes[at..].iter_mut().find(|byte| byte.is_ascii_digit()) {
                    *digit = rng.random_range(b'0'..=b'9');
                }
            }
        }
    }
    bytes
}

#[test]
fn variations_of_manifests_graphs_options_and_bodies_never_panic() {
    let seed = std::env::var("MILLRACE_SEED").map_or_else(|_| rand::random(), |seed| seed.parse().unwrap());
    println!("MILLRACE_SEED={seed}");
    let mut rng = StdRng::seed_from_u64(seed);
    let rounds = if std::env::var_os("MILLRACE_ACCEPTANCE").is_some() { 20_000 } else { 200 };
    let graph = serde_json::to_string(&Manifest::parse(MANIFEST).unwrap().stream_graph().unwrap()).unwrap();
    let targets: [(FuzzTarget, &[&str]); 5] = [
        (fuzz_targets::postgres_statement, &STATEMENTS),
        (fuzz_targets::manifest, &[MANIFEST]),
        (fuzz_jobs::graph, &[&graph]),
        (fuzz_jobs::connector_options, &OPTIONS),
        (fuzz_jobs::json_body, &BODIES),
    ];
    for (target, samples) in targets {
        for round in 0..rounds {
            target(&vary(&mut rng, samples[round % samples.len()]));
        }
    }
}
