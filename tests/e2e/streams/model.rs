//! Streams against a naive model, a list of lines and a map of keys, on seeded requests of all sizes.

use std::collections::BTreeMap;

use anyhow::{Context, Result, ensure};
use millrace_client::api::Appended;
use millrace_tests::answer::Answer;
use millrace_tests::follower::{Event, Follower};
use millrace_tests::hosted::Hosted;
use millrace_tests::user::User;
use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use reqwest::Method;
use serde_json::{Value, json};

const PATH: &str = "/streams/Model_1.a-b";
const RECORD_BYTES_MAX: usize = 4 << 20;
const PIECES: [&str; 8] = ["a", "é", "日本", "🙂", " ", "\"\\", "<b>..=", "data: \t"];

#[derive(Default)]
struct Model {
    records: Vec<String>,
    /// The body and the answer of each key.
    keys: BTreeMap<String, (String, Appended)>,
}

/// Returns lines: few, many, or long ones. Some are empty.
fn lines(random: &mut StdRng) -> Vec<String> {
    let (count, pieces_max) = match random.random_range(0..20) {
        0 => (20_000, 4),
        1 => (2, 300_000),
        2..=4 => (30, 2_000),
        _ => (3, 10),
    };
    let line = |random: &mut StdRng| match random.random_range(0..10) {
        0 => String::new(),
        _ => {
            let piece = PIECES[random.random_range(0..PIECES.len())];
            piece.repeat(random.random_range(0..pieces_max)) + &random.random::<u16>().to_string()
        }
    };
    (0..random.random_range(1..=count)).map(|_| line(random)).collect()
}

async fn post(user: &User, key: Option<&str>, body: &str) -> Result<Answer> {
    let request = user.request(Method::POST, PATH).body(body.to_owned());
    Answer::to(if let Some(key) = key { request.header("Idempotency-Key", key) } else { request }).await
}

impl Model {
    async fn append(&mut self, user: &User, lines: Vec<String>, random: &mut StdRng) -> Result<()> {
        let has_end = lines.last().is_some_and(String::is_empty) || random.random();
        let body = lines.join("\n") + if has_end { "\n" } else { "" };
        let key = random.random::<bool>().then(|| format!("key {}", self.records.len()));
        let found: Appended = post(user, key.as_deref(), &body).await?.parsed()?;
        let first = self.records.len() as u64;
        self.records.extend(lines);
        assert_eq!(found, Appended { first, next: self.records.len() as u64, repeated: false });
        self.keys.extend(key.map(|key| (key, (body, found))));
        Ok(())
    }

    async fn append_json(&mut self, user: &User, random: &mut StdRng) -> Result<()> {
        let value = json!({ "text": "two\nlines", "list": [random.random::<u64>(), null, { "é": 1.5 }] });
        let body = serde_json::to_string_pretty(&value)?.replace('\n', ["\n", "\r\n"][random.random_range(0..2)]);
        let kind = ["application/json", "application/json; charset=utf-8"][random.random_range(0..2)];
        Answer::to(user.request(Method::POST, PATH).header("Content-Type", kind).body(body)).await?.ok()?;
        let stored = user.get(&format!("{PATH}?from={}", self.records.len())).await?.lines()?;
        ensure!(stored.len() == 1 && !stored[0].contains('\r'), "{stored:?}");
        assert_eq!(serde_json::from_str::<Value>(&stored[0])?, value);
        self.records.extend(stored);
        Ok(())
    }

    async fn repeat(&self, user: &User, random: &mut StdRng) -> Result<()> {
        let Some((key, (body, first))) = self.keys.iter().nth(random.random_range(0..=self.keys.len())) else {
            return Ok(());
        };
        let again: Appended = post(user, Some(key), body).await?.parsed()?;
        assert_eq!(again, Appended { repeated: true, ..first.clone() });
        post(user, Some(key), "other records").await?.refused(422, "")
    }

    async fn read(&self, user: &User, random: &mut StdRng) -> Result<()> {
        let from = random.random_range(0..=self.records.len());
        let limit_max = [4, 100, 30_000][random.random_range(0..3)];
        let limit = random.random_range(1..limit_max);
        let next = self.records.len().min(from + limit);
        let answer = user.get(&format!("{PATH}?from={from}&limit={limit}")).await?;
        ensure!(answer.lines()? == self.records[from..next], "other records: {answer}");
        let numbers = (answer.header("Millrace-First"), answer.header("Millrace-Next"));
        assert_eq!(numbers, (&*from.to_string(), &*next.to_string()));
        user.get(&format!("{PATH}?from={}", self.records.len() + 1)).await?.refused(416, "")
    }

    /// Reads the last records as events, as a browser does that has lost its connection.
    async fn listen(&self, user: &User, last_id: usize) -> Result<()> {
        let request = user.request(Method::GET, &format!("{PATH}?from=0")).header("Accept", "text/event-stream");
        let mut events = Follower::open(request.header("Last-Event-ID", last_id)).await?;
        assert!(events.header("content-type").starts_with("text/event-stream"));
        assert_eq!(events.header("x-accel-buffering"), "no", "nginx would hold the events back");
        for (number, record) in self.records.iter().enumerate().skip(last_id + 1) {
            let expected = Event { id: Some(number.to_string()), name: None, data: vec![record.clone()] };
            ensure!(events.event().await? == Some(expected), "the event {number} is not its record");
        }
        Ok(())
    }
}

#[tokio::test]
async fn a_stream_is_a_list_of_lines_also_after_a_power_cut() -> Result<()> {
    let seed = std::env::var("MILLRACE_SEED").map_or_else(|_| Ok(rand::random()), |seed| seed.parse())?;
    println!("MILLRACE_SEED={seed}");
    let random = &mut StdRng::seed_from_u64(seed);
    let lives = if std::env::var_os("MILLRACE_ACCEPTANCE").is_some() { 20 } else { 2 };
    let mut hosted = Hosted::start(&[])?;
    let mut user = hosted.tenant("acme").await?;
    let mut model = Model::default();
    for life in 0..lives {
        let before = model.records.len();
        let mut follower =
            Follower::open(user.request(Method::GET, &format!("{PATH}?from={before}&follow=true"))).await?;
        let longest = if life == 0 { "x".repeat(RECORD_BYTES_MAX) } else { "x".to_owned() };
        model.append(&user, vec![longest], random).await?;
        for _ in 0..60 {
            match random.random_range(0..10) {
                0 => model.append_json(&user, random).await?,
                1 | 2 => model.repeat(&user, random).await?,
                3..=5 => model.read(&user, random).await?,
                _ => model.append(&user, lines(random), random).await?,
            }
        }
        // The follower has not read so far, and has held nobody up.
        ensure!(follower.lines(model.records.len() - before).await? == model.records[before..], "other records");
        model.listen(&user, model.records.len().saturating_sub(3_000)).await?;
        user = hosted.kill_and_restart(&user)?;
        follower.is_broken_off().await?;
    }
    ensure!(user.get(PATH).await?.lines()? == model.records, "other records");
    let listed = user.stream("Model_1.a-b").await?.context("the stream is not listed")?;
    assert_eq!((listed.first, listed.next, listed.retention_ms), (0, model.records.len() as u64, 7 * 86_400_000));
    assert!(listed.bytes >= model.records.iter().map(|record| record.len() as u64).sum(), "{listed:?}");
    Ok(())
}
