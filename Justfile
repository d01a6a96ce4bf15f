# `just` without arguments lists the recipes. `scripts/setup` installs `just` and what the demo needs;
# `scripts/setup --tests` installs everything.

set shell := ["bash", "-euo", "pipefail", "-c"]
set positional-arguments

millrace := "target/release/millrace"
# The slowest come first.
examples := "flights-java polyglot flights-py flights-go flights-ts flights-c redis-sink-py wordcount-js nexmark poison flights tally faulty wordcount"
quick_examples := "nexmark tally faulty wordcount"

# Clippy lints our crates while it compiles them, so that the demo, the lints and the tests share one build.
linted := "RUSTC_WORKSPACE_WRAPPER=clippy-driver"

# Clippy is named by an argument here, so that the builds which tests start do not inherit it.
nextest_build := "--config 'build.rustc-workspace-wrapper=\"clippy-driver\"' --locked --workspace"

# The examples, SQL, the peers and the tests' new projects compile as the host does. Cargo's defaults take a third longer.
export CARGO_PROFILE_DEV_DEBUG := env("CARGO_PROFILE_DEV_DEBUG", "false")
export CARGO_PROFILE_DEV_INCREMENTAL := env("CARGO_PROFILE_DEV_INCREMENTAL", "false")

# Most tests wait for processes much of the time.
export NEXTEST_TEST_THREADS := env("NEXTEST_TEST_THREADS", shell("echo $(($1 * 2))", num_cpus()))

# Unoptimised, proptest's default generator takes up to four fifths of a test's time.
export PROPTEST_RNG_ALGORITHM := env("PROPTEST_RNG_ALGORITHM", "xs")

# Selecting the binary's package gives dependencies the same features as in `just build`, so they are not compiled again.
beside_binary := "--release --locked --package millrace-cli"

tested_binary := env("MILLRACE_TEST_BINARY", justfile_directory() + "/target/debug/millrace")

# The test harness for the SDKs of other languages. Their long calls must not fail because the machine is busy.
harness := "MILLRACE_HARNESS='" + tested_binary + " test-harness' MILLRACE_TASKMANAGER_SANDBOX_CALL_DEADLINE=5min " + compile_once

# Tests of built components share compiled code with the other tests.
compile_once := "MILLRACE_TASKMANAGER_SANDBOX_COMPILE_WRAPPER='" + justfile_directory() + "/tests/support/compile-once'"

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
demo: (_demo "" "wordcount")
    scripts/demo

# Put a complete, unoptimised `millrace` on your PATH. Reuses what `just demo` compiled.
install:
    {{linted}} cargo build --locked --workspace --bin millrace
    @scripts/install target/debug/millrace
    target/debug/millrace runtimes build
    @echo 'This build has all features but is unoptimised. For production and benchmarks, run `just install-release`.'

# Put the optimised `millrace` on your PATH. This is a separate and much longer build.
install-release: build
    @scripts/install {{millrace}}
    {{millrace}} runtimes build

# Start a Kafka broker with real text and a cluster, and count words from topic to topic until Ctrl-C.
demo-kafka: (_setup "--kafka") (_demo "millrace-cli/kafka" "wordcount")
    scripts/demo-kafka

# Start PostgreSQL, a cluster and a job that sums up one table in another, and open psql.
demo-postgres *ARGS: (_setup "--postgres") (_demo "millrace-cli/postgres" "orders")
    scripts/demo-postgres "$@"

_setup FLAG:
    scripts/setup {{FLAG}}

# With `--workspace`, dependencies get the features that they have in tests.
_demo FEATURES EXAMPLE:
    MILLRACE_WITHOUT_CORE=1 {{linted}} cargo build --locked --workspace --bin millrace --no-default-features --features '{{FEATURES}}'
    target/debug/millrace build guest-examples/{{EXAMPLE}} --output target/bundles

# Run a cluster with its REST API in this terminal until Ctrl-C.
up *ARGS: build
    {{millrace}} standalone --data-dir target/standalone {{ARGS}}

# Build the example applications into target/bundles with the optimised binary.
guests: build (_bundles millrace examples)

# Compile everything that the tests need.
compile:
    {{linted}} cargo build --locked --workspace --all-targets
    cd host/runtimes/sql && {{linted}} cargo test --quiet --locked --workspace --no-run

# Build the example applications into target/bundles.
bundles: compile (_bundles "target/debug/millrace" examples)

_bundles BINARY EXAMPLES:
    printf '%s\n' {{EXAMPLES}} | { {{packages}} xargs -P {{num_cpus()}} -I% {{BINARY}} build guest-examples/% --output target/bundles; }

# Run the quick tests, which need no servers, or those with NAME in their name: `just test state::`.
test *NAME: compile (_bundles "target/debug/millrace" quick_examples)
    cargo nextest run {{nextest_build}} --filterset "$(scripts/tiers quick)" "$@"

# Run the tests with real servers, toolchains and a browser. Needs `scripts/setup --tests`.
test-integration *NAME: bundles
    cargo nextest run {{nextest_build}} --filterset "$(scripts/tiers integration)" "$@"

# Run only the integration tests of the engine and of stored data. CI falls back to these on a slow machine.
test-essential *NAME: bundles
    cargo nextest run {{nextest_build}} --filterset "$(scripts/tiers essential)" "$@"

# Run the tests of any tier that nextest's arguments select, without rebuilding the bundles.
retest *ARGS: compile
    cargo nextest run {{nextest_build}} "$@"

# Lint and test what the changes since a commit can affect, uncommitted ones too.
check SINCE="HEAD~":
    @scripts/check "$1"

# Check formatting, lints, types, dependencies and the API's documentation.
verify: compile _lints

[parallel]
_lints: _lint-rust _lint-wasm _lint-cross _lint-peers _lint-javascript _lint-python _lint-go _lint-java _lint-chart _lint-reference _lint-workflows _lint-tiers _dependencies

# Run the exhaustive and long suites, or the named ones. `just acceptance --help` lists them.
acceptance *SUITES:
    @scripts/acceptance "$@"

# The recipes of this group run as tests of the three tiers: see tests/e2e/suites.rs.

# Run the tests of the Rust examples, and the examples in the API's documentation.
[group("suites")]
test-rust-examples:
    cd guest-examples && {{linted}} cargo test --locked --workspace
    {{linted}} cargo test --quiet --locked --workspace --doc

# Run the tests of SQL's planner, operators and functions.
[group("suites")]
test-sql *FILTER:
    cd host/runtimes/sql && {{linted}} cargo test --locked --workspace --no-fail-fast -- "$@"

# Compare random queries with DuckDB. Needs `just compile`.
[group("suites")]
test-sql-duckdb:
    scripts/python tests/oracles/sql/compare.py

# Run SQL's tables against real servers, and its tutorial.
[group("suites")]
test-sql-tables *ARGS:
    scripts/python -m pytest -q -p no:cacheprovider tests/e2e/sql/tables "$@"

# Run the tests of the C SDK and its example.
[group("suites")]
test-c:
    {{packages}} {{harness}} make --silent --directory sdk/c/test
    {{harness}} make --silent --directory guest-examples/flights-c test

# Inlining would double the time that Go takes for the tests' generic code. `just verify` runs `go vet`.
[doc("Run the tests of the Go SDK and its example.")]
[group("suites")]
test-go *ARGS:
    cd sdk/go && {{harness}} go test -count=1 -timeout=20m -vet=off -gcflags=-l "$@" ./...
    cd guest-examples/flights-go && {{harness}} go test

# Run the tests of the Java SDK and its example.
[group("suites")]
test-java *ARGS:
    cd sdk/java/test && {{harness}} mvn --batch-mode --quiet test "$@"
    cd guest-examples/flights-java && {{harness}} mvn --batch-mode --quiet test

# Run the tests of the JavaScript SDK and its examples.
[group("suites")]
test-javascript *ARGS:
    cd sdk/javascript/test && {{harness}} node --test --test-concurrency=1 "$@" *.test.js
    node --test guest-examples/wordcount-js/test/*.test.js
    {{harness}} npm --prefix guest-examples/flights-ts test --silent

# Run the tests of the Python SDK, or those in FILES, and of its example.
[group("suites")]
test-python *FILES:
    cd sdk/python && PATH=$(../../scripts/python --packages)/bin:$PATH {{harness}} ../../scripts/python -m pytest -q "$@"
    cd guest-examples/flights-py && {{harness}} PYTHONPATH=../../sdk/python python3 -m unittest --quiet

# Deploy the jobs in tests/ordinary-jobs, and compare their rows with those of CPython and Node.js.
[group("suites")]
test-ordinary-jobs *ARGS:
    {{packages}} '{{tested_binary}}' runtimes build
    {{packages}} scripts/python -m pytest -q -p no:cacheprovider tests/ordinary-jobs "$@"

# Run the tests of the dashboard's pure functions.
[group("suites")]
test-dashboard:
    npm --prefix web-ui test --silent

# Run a file of web-ui/e2e in a browser.
[group("suites")]
test-browser NAME:
    {{packages}} node --test web-ui/e2e/{{NAME}}.test.js

# Cargo replays the warnings of crates that are already compiled.
_lint-rust:
    ! {{linted}} cargo build --locked --workspace --all-targets 2>&1 | grep --after-context=8 '^warning'
    cargo fmt --check
    cd sdk/python/native && cargo fmt --check
    for workspace in guest-examples host/runtimes/sql; do ( \
        cd $workspace && cargo fmt --check && {{linted}} cargo test --quiet --locked --workspace --no-run && \
        ! {{linted}} cargo test --locked --workspace --no-run 2>&1 | grep --after-context=8 '^warning' \
    ); done
    RUSTDOC="$PWD/scripts/rustdoc-pages" {{linted}} cargo test --quiet --no-fail-fast --locked --workspace --doc

# The code that only Wasm compiles.
_lint-wasm:
    #!/usr/bin/env bash
    set -euo pipefail
    if [[ ! -d $(rustc --print target-libdir --target wasm32-unknown-unknown) ]]; then
        echo "not checked: the lints of Wasm code, since rustup has no target wasm32-unknown-unknown here"
        exit
    fi
    lint() { cargo clippy --quiet --locked --target wasm32-unknown-unknown "$@" -- --deny warnings; }
    # Only a macro uses wasmparser here.
    lint --config profile.dev.package.wasmparser.opt-level=0 --target-dir target/core --package millrace-modules --examples --features wasm
    lint --manifest-path host/runtimes/sql/Cargo.toml --package millrace-sql
    (cd sdk/python/native && lint)
    cd guest-examples && lint --workspace

# The code that only Arm or macOS compiles.
_lint-cross:
    scripts/cross lint

_lint-peers:
    cd tests/oracles/smith && cargo fmt --check
    cd tests/bench/peers/rust && cargo fmt --check
    cargo clippy --quiet --locked --manifest-path tests/bench/peers/rust/Cargo.toml --target-dir target/peers -- --deny warnings

_lint-javascript:
    npm --prefix web-ui run check --silent
    web-ui/node_modules/.bin/oxlint --deny-warnings --ignore-pattern "**/assemblyscript" --ignore-pattern "tests/ordinary-jobs/jobs" web-ui sdk/javascript guest-examples tests
    web-ui/node_modules/.bin/tsc --project sdk/javascript

# One run of mypy cannot have two modules of the same name.
_lint-python:
    scripts/python -m ruff check -q . scripts/{check,docs,reference,tiers} && scripts/python -m ruff format -q --check . scripts/{check,docs,reference,tiers}
    cd sdk/python && ../../scripts/python -m mypy
    scripts/python -m mypy --strict --scripts-are-modules scripts/{check,docs,reference,tiers} tests/bench/languages/{measure,skipping}.py tests/platforms
    scripts/python -m mypy --strict tests/bench/state
    scripts/python -m mypy --strict --exclude /jobs/ tests/ordinary-jobs
    scripts/python -m mypy --strict --exclude udfs tests/oracles/sql tests/bench/sql tests/oracles/datastream/ask.py
    scripts/python -m mypy --strict --ignore-missing-imports --follow-imports=skip --allow-untyped-decorators tests/e2e/sql/tables tests/bench/{answers,careless,mirror,neighbours,processes,programs,quiet,small_appends,tables,tenants}.py

_lint-go:
    test -z "$(gofmt -l sdk guest-examples tests)" && cd sdk/go && go vet ./... && GOOS=wasip1 GOARCH=wasm go vet -unsafeptr=false . ./internal/... ./millracehttp ./millracenet
    cd guest-examples/flights-go && go vet && cd ../polyglot/go && go vet && cd ../../programs && go vet count.go
    cd tests/oracles/postgres && go vet

_lint-java:
    java -XX:TieredStopAtLevel=1 -jar "${XDG_CACHE_HOME:-$HOME/.cache}/millrace/google-java-format-1.24.0-all-deps.jar" --aosp --dry-run --set-exit-if-changed $(git ls-files '*.java' ':!tests')

_lint-chart:
    scripts/manifests --check

_lint-reference:
    scripts/reference --check

_lint-workflows:
    PATH=$PATH:${XDG_CACHE_HOME:-$HOME/.cache}/millrace/actionlint/bin actionlint

_lint-tiers:
    cargo nextest list {{nextest_build}} --cargo-quiet --message-format json | scripts/tiers --check

_dependencies:
    cargo deny --log-level error --all-features check bans licenses sources
    cd guest-examples && cargo deny --log-level error --all-features --config ../deny.toml check bans licenses sources
    cd host/runtimes/sql && cargo deny --log-level error --all-features --config ../../../deny.toml check bans licenses sources
    scripts/advisories

# Build the manual as a site with search and the SDKs' reference, in target/site.
docs: compile
    python3 -m pip install --quiet --upgrade --target target/site-tools --requirement scripts/docs-tools.txt
    PYTHONPATH=$PWD/target/site-tools scripts/docs

# Measure the dashboard in Chromium, with a large job and many jobs.
ui-bench: guests
    node --test web-ui/e2e/bench/*.js

# Fuzz a parser; SECURITY.md lists the targets. Needs cargo-fuzz, or Clang for `javascript-json`.
fuzz TARGET SECONDS="60":
    #!/usr/bin/env bash
    set -euo pipefail
    mkdir -p tests/fuzz/corpus/{{TARGET}}
    if [[ {{TARGET}} == javascript-json ]]; then
        exec node sdk/javascript/build/fuzz.mjs tests/fuzz/corpus/{{TARGET}} -max_total_time={{SECONDS}}
    fi
    MILLRACE_FUZZ_TARGET={{TARGET}} cargo fuzz run --fuzz-dir {{ if TARGET =~ "^sql-" { "host/runtimes/sql/fuzz" } else { "tests/fuzz" } }} --features libfuzzer --sanitizer none millrace-fuzz tests/fuzz/corpus/{{TARGET}} -- -max_total_time={{SECONDS}}

# Kill, stop and starve processes while jobs run, and check the committed output. `--rounds N --seed S`.
chaos *ARGS: guests
    cargo build {{beside_binary}} --package millrace-tests --bin millrace-chaos
    target/release/millrace-chaos {{ARGS}}

# Run all benchmarks of throughput, latency and memory, or the named ones. `just bench peers` compares with Apache Flink and other engines.
bench *ARGS: guests
    cargo build {{beside_binary}} --package millrace-bench --bin millrace-bench --package millrace-connector-file --example parquet_rate
    cargo build {{beside_binary}} --package millrace-test-servers --bin millrace-test-server
    target/release/millrace-bench {{ARGS}}

# Measure SQL beside DuckDB and Apache Flink: jobs on files and topics, large state, and Nexmark. `--help` lists the parts.
bench-sql *ARGS: build
    cargo build {{beside_binary}} --package millrace-test-servers --bin millrace-test-server
    scripts/python tests/bench/sql/measure.py {{ARGS}}

# Measure mirrors of PostgreSQL: `sink`, with further binaries to compare, `memory` or `lag`.
bench-mirror PART *ARGS: build compile
    scripts/python tests/bench/mirror.py {{PART}} target/release/millrace {{ARGS}}

# Measure stored tables: reads beside PostgreSQL (`speed`, `panels`), or their cost without input (`idle`).
bench-tables PART *ARGS: build compile
    scripts/python tests/bench/tables.py {{PART}} target/release/millrace {{ARGS}}

# Measure the time from an event to its committed output, and the answers that callers get, on disk and on S3.
bench-answers *ARGS: build compile
    {{packages}} scripts/python tests/bench/answers.py {{millrace}} "$@"

# Measure what tenants, quiet deployments and streams of small appends cost a cluster.
bench-tenants *ARGS: build
    scripts/python tests/bench/tenants.py {{millrace}} {{ARGS}}
    scripts/python tests/bench/quiet.py {{millrace}} --deployments 2000 -D taskmanager.sandbox.rest-after=10s
    scripts/python tests/bench/small_appends.py {{millrace}}

# Measure WASI programs as operators beside the same modules in bare Wasmtime.
bench-programs *ARGS: build (_setup "--programs")
    guest-examples/programs/build grep sed zig go
    PYTHONPATH=${XDG_CACHE_HOME:-$HOME/.cache}/millrace/wasmtime python3 tests/bench/programs.py {{millrace}} "$@"

# Build packages in target/packages: all formats, or `archive`, `deb`, `wheel`.
package *FORMATS: build
    scripts/package {{FORMATS}}
