# `just` without arguments lists the recipes. `scripts/setup` installs `just` and what the demo needs;
# `scripts/setup --tests` installs everything.

set shell := ["bash", "-euo", "pipefail", "-c"]

millrace := "target/release/millrace"
rust_examples := "wordcount flights faulty nexmark poison tally wordcount-js"
other_examples := "flights-c flights-go flights-java flights-py flights-ts polyglot redis-sink-py"

test_threads := shell("echo $(($1 * 3 / 2))", num_cpus())

# Clippy lints our crates while it compiles them, so that lints and tests share one build.
linted := "RUSTC_WORKSPACE_WRAPPER=clippy-driver"

# Selecting the binary's package gives dependencies the same features as in `just build`, so they are not compiled again.
beside_binary := "--release --locked --package millrace-cli"

# The test harness for the SDKs of other languages.
harness := "MILLRACE_HARNESS='" + justfile_directory() + "/target/debug/millrace test-harness' " + compile_once

# Tests of built components share compiled code with the other tests.
compile_once := "MILLRACE_TASKMANAGER_SANDBOX_COMPILE_WRAPPER='" + justfile_directory() + "/tests/compile-once'"

# Compilers that `scripts/setup --tests` installs as Python packages.
packages := 'packages=$(scripts/python --packages); PYTHONPATH=$packages PATH=$packages/bin:$PATH'

# Maven's runs are short, and the JVM's optimising compiler would cost them more than it saves.
export MAVEN_OPTS := env("MAVEN_OPTS", "") + " -XX:+UseSerialGC -XX:TieredStopAtLevel=1"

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
    MILLRACE_WITHOUT_CORE=1 cargo build --locked --package millrace-cli --no-default-features
    target/debug/millrace build guest-examples/wordcount --output target/bundles
    scripts/demo

# Start a Kafka broker with real text and a cluster, and count words from topic to topic until Ctrl-C.
demo-kafka:
    scripts/setup --kafka
    MILLRACE_WITHOUT_CORE=1 cargo build --locked --package millrace-cli --no-default-features --features kafka
    target/debug/millrace build guest-examples/wordcount --output target/bundles
    scripts/demo-kafka

# Start PostgreSQL, a cluster and a job that sums up one table in another, and open psql.
demo-postgres *ARGS:
    scripts/setup --postgres
    MILLRACE_WITHOUT_CORE=1 cargo build --locked --package millrace-cli --no-default-features --features postgres
    target/debug/millrace build guest-examples/orders --output target/bundles
    scripts/demo-postgres {{ARGS}}

# Run a cluster with its REST API in this terminal until Ctrl-C.
up *ARGS: build
    {{millrace}} standalone --data-dir target/standalone {{ARGS}}

# Build the example applications into target/bundles.
guests: build (_bundles millrace rust_examples + " " + other_examples)

# Compile and lint everything that the tests need.
compile:
    @scripts/steps _compile

# Run all tests, with real servers. Most of them wait for processes much of the time, so two lanes run side by side.
test: compile
    @scripts/steps _bundles-of-rust _bundles-of-others
    @scripts/steps test-rust test-examples,test-sql,test-sdks,test-dashboard

# Check formatting, lints, types, dependencies and the API's documentation.
verify: compile
    @scripts/steps _lint-rust,_lint-wasm,_fuzz-targets _lint-others,_lint-peers,_dependencies _rustdoc

# Run the long suites, or the named ones. `just acceptance --help` lists them.
acceptance *SUITES:
    @scripts/acceptance {{SUITES}}

# Run the tests of the Rust workspace, or those whose names contain FILTER. `just test` builds the bundles that they need.
test-rust *FILTER:
    {{linted}} cargo test --locked --workspace --no-fail-fast -- --test-threads={{test_threads}} {{FILTER}}

# Run the examples' own tests.
test-examples:
    cd guest-examples && {{linted}} cargo test --locked --workspace
    node --test guest-examples/wordcount-js/test/*.test.js
    {{harness}} npm --prefix guest-examples/flights-ts test --silent
    {{harness}} make --silent --directory guest-examples/flights-c test
    cd guest-examples/flights-go && {{harness}} go test
    cd guest-examples/flights-java && {{harness}} mvn --batch-mode --quiet test
    cd guest-examples/flights-py && {{harness}} PYTHONPATH=../../sdk/python python3 -m unittest --quiet

# Run the tests of SQL's planner, operators and functions.
test-sql *FILTER:
    cd sdk/sql && {{linted}} cargo test --locked --workspace --no-fail-fast -- {{FILTER}}
    cd sdk/sql && {{linted}} cargo build --locked --workspace --all-targets
    scripts/python tests/sql/compare.py

# Run the tests of the SDKs for JavaScript, C, Go, Java and Python.
test-sdks:
    cd sdk/javascript/test && {{harness}} node --test --test-concurrency=1 *.test.js
    {{packages}} {{harness}} make --silent --directory sdk/c/test
    cd sdk/go && {{harness}} go test -count=1 ./...
    cd sdk/java/test && {{harness}} mvn --batch-mode --quiet test
    @just _test-python

_test-python *FILES:
    cd sdk/python && PATH=$(../../scripts/python --packages)/bin:$PATH {{harness}} ../../scripts/python -m pytest -q {{FILES}}

# Run the dashboard's tests, also those in a browser.
test-dashboard:
    npm --prefix web-ui test --silent
    node --test --test-concurrency=1 web-ui/e2e/*.test.js

_compile:
    {{linted}} cargo build --locked --workspace --all-targets

_bundles-of-rust: (_bundles "target/debug/millrace" rust_examples)

_bundles-of-others: (_bundles "target/debug/millrace" other_examples)

_bundles BINARY EXAMPLES:
    for example in {{EXAMPLES}}; do {{packages}} {{BINARY}} build "guest-examples/$example" --output target/bundles; done

# Cargo replays the warnings of crates that are already compiled.
_lint-rust:
    ! {{linted}} cargo build --locked --workspace --all-targets 2>&1 | grep --after-context=8 '^warning'
    cargo fmt --check
    cd guest-examples && cargo fmt --check
    cd guest-examples && {{linted}} cargo test --quiet --locked --workspace --no-run
    cd guest-examples && ! {{linted}} cargo test --locked --workspace --no-run 2>&1 | grep --after-context=8 '^warning'
    cd sdk/sql && cargo fmt --check
    cd sdk/sql && {{linted}} cargo test --quiet --locked --workspace --no-run
    cd sdk/sql && ! {{linted}} cargo test --locked --workspace --no-run 2>&1 | grep --after-context=8 '^warning'

# The code that only Wasm compiles.
_lint-wasm:
    #!/usr/bin/env bash
    set -euo pipefail
    if [[ ! -d $(rustc --print target-libdir --target wasm32-unknown-unknown) ]]; then
        echo "not checked: the lints of Wasm code, since rustup has no target wasm32-unknown-unknown here"
        exit
    fi
    lint() { cargo clippy --quiet --locked --target wasm32-unknown-unknown "$@" -- --deny warnings; }
    lint --target-dir target/core --package millrace-modules --examples --features wasm
    lint --manifest-path sdk/sql/Cargo.toml --package millrace-sql
    cd guest-examples && lint --workspace

_rustdoc:
    RUSTDOC="$PWD/scripts/rustdoc-pages" {{linted}} cargo test --quiet --no-fail-fast --locked --workspace --doc

# Selects the same packages as `_compile`, so that no dependency is compiled again.
_fuzz-targets:
    {{linted}} cargo build --quiet --locked --workspace --all-targets --features millrace-fuzz/targets

_lint-others:
    npm --prefix web-ui run check --silent
    web-ui/node_modules/.bin/oxlint --deny-warnings --ignore-pattern "**/assemblyscript" web-ui sdk/javascript guest-examples tests
    web-ui/node_modules/.bin/tsc --project sdk/javascript
    scripts/python -m ruff check -q . scripts/steps scripts/docs && scripts/python -m ruff format -q --check . scripts/steps scripts/docs
    cd sdk/python && ../../scripts/python -m mypy && ../../scripts/python -m mypy --strict ../../tests/bench/languages/measure.py ../../tests/bench/languages/skipping.py ../../scripts/steps && ../../scripts/python -m mypy --strict ../../scripts/docs
    test -z "$(gofmt -l sdk guest-examples tests)" && cd sdk/go && go vet ./... && GOOS=wasip1 GOARCH=wasm go vet -unsafeptr=false . ./internal/... ./millracehttp ./millracenet
    java -XX:TieredStopAtLevel=1 -jar "${XDG_CACHE_HOME:-$HOME/.cache}/millrace/google-java-format-1.24.0-all-deps.jar" --aosp --dry-run --set-exit-if-changed $(git ls-files '*.java' ':!tests')
    cd guest-examples/flights-go && go vet && cd ../polyglot/go && go vet
    scripts/python -m mypy --strict --python-version 3.11 tests/platforms
    scripts/python -m mypy --strict tests/bench/state
    scripts/python -m mypy --strict --exclude udfs tests/sql tests/bench/sql
    scripts/python -m mypy --strict --ignore-missing-imports --follow-imports=skip --allow-untyped-decorators tests/sql-tables
    scripts/manifests --check

_lint-peers:
    cd tests/smith && cargo fmt --check
    cd tests/bench/peers/rust && cargo fmt --check
    cargo clippy --quiet --locked --manifest-path tests/bench/peers/rust/Cargo.toml --target-dir target/peers -- --deny warnings

_dependencies:
    cargo deny --log-level error --all-features check bans licenses sources
    cd guest-examples && cargo deny --log-level error --all-features --config ../deny.toml check bans licenses sources
    cd sdk/sql && cargo deny --log-level error --all-features --config ../../deny.toml check bans licenses sources
    scripts/advisories

# Build the manual as a site with search and the SDKs' reference, in target/site.
docs: compile
    python3 -m pip install --quiet --upgrade --target target/site-tools --requirement scripts/docs-tools.txt
    PYTHONPATH=$PWD/target/site-tools scripts/docs

# Measure the dashboard in Chromium, with a large job and many jobs.
ui-bench: guests
    node --test web-ui/e2e/bench/*.js

# Fuzz a parser; SECURITY.md lists the targets. Needs cargo-fuzz.
fuzz TARGET SECONDS="60":
    cargo fuzz run --fuzz-dir tests/fuzz --features libfuzzer --sanitizer none {{TARGET}} -- -max_total_time={{SECONDS}}

# Kill, stop and starve processes while jobs run, and check the committed output. `--rounds N --seed S`.
chaos *ARGS: guests
    cargo build {{beside_binary}} --package millrace-tests --bin millrace-chaos
    target/release/millrace-chaos {{ARGS}}

# Run all benchmarks of throughput, latency and memory, or the named ones. `just bench peers` compares with Apache Flink and other engines.
bench *ARGS: guests
    cargo build {{beside_binary}} --package millrace-bench --bin millrace-bench --package millrace-connector-lake --example parquet_rate
    target/release/millrace-bench {{ARGS}}

# Measure Nexmark's 23 queries in SQL beside Apache Flink, or the named ones. `--check` compares their rows.
bench-sql *ARGS: build
    scripts/python tests/bench/sql/measure.py {{ARGS}}

# Build packages in target/packages: all formats, or `archive`, `deb`, `wheel`.
package *FORMATS: build
    scripts/package {{FORMATS}}
