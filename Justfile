# `just` without arguments lists the recipes. `scripts/setup` installs `just` and what the demo needs;
# `scripts/setup --tests` installs everything.

set shell := ["bash", "-euo", "pipefail", "-c"]

millrace := "target/release/millrace"
examples := "wordcount flights flights-c flights-go flights-py flights-ts wordcount-js polyglot faulty nexmark tally"

# Clippy lints our crates while it compiles them, so that lints and tests share one build.
linted := "RUSTC_WORKSPACE_WRAPPER=clippy-driver"

# Selecting the binary's package gives dependencies the same features as in `just build`, so they are not compiled again.
beside_binary := "--release --locked --package millrace-cli"

# The test harness for the SDKs of other languages.
harness := "MILLRACE_HARNESS='" + justfile_directory() + "/target/debug/millrace test-harness'"

# Compilers that `scripts/setup --tests` installs as Python packages.
packages := 'packages=$(scripts/python --packages); PYTHONPATH=$packages PATH=$packages/bin:$PATH'

_default:
    @just --list --unsorted

# Install what is missing on this machine.
setup:
    scripts/setup --tests

# Build the optimised binary, the dashboard included.
build:
    cargo build --release --locked --package millrace-cli

# Start a cluster, upload an application through REST, run it on real text and show the result. Uses an unoptimised build.
demo:
    MILLRACE_WITHOUT_CORE=1 cargo build --locked --package millrace-cli
    target/debug/millrace build guest-examples/wordcount --output target/bundles
    scripts/demo

# Start a Kafka broker with real text and a cluster, and count words from topic to topic until Ctrl-C.
demo-kafka:
    scripts/setup --kafka
    MILLRACE_WITHOUT_CORE=1 cargo build --locked --package millrace-cli
    target/debug/millrace build guest-examples/wordcount --output target/bundles
    scripts/demo-kafka

# Run a cluster with its REST API in this terminal until Ctrl-C.
up *ARGS: build
    {{millrace}} standalone --data-dir target/standalone {{ARGS}}

# Build the example applications into target/bundles.
guests: build
    for example in {{examples}}; do {{packages}} {{millrace}} build "guest-examples/$example" --output target/bundles; done

# Compile and lint everything that the tests need.
compile:
    {{linted}} cargo build --locked --workspace --all-targets

# Run all tests.
test: compile
    for example in {{examples}}; do {{packages}} target/debug/millrace build "guest-examples/$example" --output target/bundles; done
    {{linted}} cargo test --locked --workspace
    cd guest-examples && cargo test --locked --workspace
    node --test guest-examples/wordcount-js/test/*.test.js
    {{harness}} node --test sdk/javascript/test/*.test.js
    {{harness}} npm --prefix guest-examples/flights-ts test --silent
    {{harness}} make --silent --directory sdk/c/test
    {{harness}} make --silent --directory guest-examples/flights-c test
    cd sdk/go && {{harness}} go test ./...
    cd guest-examples/flights-go && {{harness}} go test
    cd guest-examples/flights-py && {{harness}} PYTHONPATH=../../sdk/python python3 -m unittest --quiet
    cd sdk/python && {{harness}} ../../scripts/python -m pytest -q
    npm --prefix web-ui test --silent
    node --test --test-concurrency=1 web-ui/e2e/*.test.js

# Check formatting, lints, dependencies and the style rules.
verify: compile
    # Cargo replays the warnings of crates that are already compiled.
    ! {{linted}} cargo build --locked --workspace --all-targets 2>&1 | grep --after-context=8 '^warning'
    cargo fmt --check
    cd guest-examples && cargo fmt --check
    cargo deny --log-level error --all-features check bans licenses sources
    scripts/advisories
    npm --prefix web-ui run check --silent
    web-ui/node_modules/.bin/oxlint --deny-warnings --ignore-pattern "**/assemblyscript" web-ui sdk/javascript guest-examples tests
    web-ui/node_modules/.bin/tsc --project sdk/javascript
    scripts/python -m ruff check -q && scripts/python -m ruff format -q --check
    cd sdk/python && ../../scripts/python -m mypy && ../../scripts/python -m mypy --strict ../../tests/bench/languages/measure.py
    test -z "$(gofmt -l sdk guest-examples tests)" && cd sdk/go && go vet ./... && GOOS=wasip1 GOARCH=wasm go vet -unsafeptr=false .
    cd guest-examples/flights-go && go vet && cd ../polyglot/go && go vet
    cd tests/bench/peers/rust && cargo fmt --check
    cargo clippy --quiet --locked --manifest-path tests/bench/peers/rust/Cargo.toml --target-dir target/peers -- --deny warnings
    cd guest-examples && cargo deny --log-level error --all-features --config ../deny.toml check bans licenses sources

# Measure the dashboard in Chromium, with a large job and many jobs.
ui-bench: guests
    node --test web-ui/e2e/bench/*.js

# Fuzz a parser: batch, frame, bundle or manifest. Needs cargo-fuzz.
fuzz TARGET SECONDS="60":
    cargo fuzz run --fuzz-dir tests/fuzz --sanitizer none {{TARGET}} -- -max_total_time={{SECONDS}}

# Kill, stop and starve processes while jobs run, and check the committed output. `--rounds N --seed S`.
chaos *ARGS: guests
    cargo build {{beside_binary}} --package millrace-tests --bin millrace-chaos
    target/release/millrace-chaos {{ARGS}}

# Run all benchmarks of throughput, latency and memory, or the named ones. `just bench peers` compares with Apache Flink and other engines.
bench *ARGS: guests
    cargo build {{beside_binary}} --package millrace-bench --bin millrace-bench
    target/release/millrace-bench {{ARGS}}

# Build packages in target/packages: all formats, or `archive`, `deb`, `wheel`.
package *FORMATS: build
    scripts/package {{FORMATS}}
