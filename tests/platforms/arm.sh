#!/usr/bin/env bash
# Usage: tests/platforms/arm.sh X86_BINARY EMULATOR ARM_BINARY
#
# Moves one word count through savepoints from x86 to Arm, then to a cluster with both, and checks its committed output.
# `scripts/cross test-arm` runs this from the repository's root.
set -euo pipefail

readonly X86=$1 EMULATOR=$2 ARM=$3
readonly SENTENCES_PER_SECOND=10 WAIT_SECONDS_MAX=600
readonly WORK=$PWD/target/acceptance/arm BUNDLE=target/bundles/nexmark.mrb

# Emulation is over ten times slower. The Arm processes share a cache, so that they compile the bundle only once.
readonly SERVER_OPTIONS=(
    --file-root "$WORK/files"
    -D "execution.checkpointing.dir=$WORK/checkpoints"
    -D "taskmanager.sandbox.compile.cache=$WORK/compiled"
    -D taskmanager.sandbox.compile.prepare-runtimes=false
    -D taskmanager.sandbox.compile.cpu=20min
    -D taskmanager.sandbox.compile.timeout=20min
    -D taskmanager.sandbox.call-deadline=5min
    -D heartbeat.timeout=1min
)
readonly EMULATED_COMPILER=(-D "taskmanager.sandbox.compile.wrapper=$EMULATOR")

stop_servers() {
    jobs -pr | xargs --no-run-if-empty kill
    wait
}
trap stop_servers EXIT

die() {
    echo "$1; the logs are in $WORK" >&2
    exit 1
}

# wait_for COMMAND...: repeats a command until it succeeds, as long as the newest server runs.
wait_for() {
    local deadline=$((SECONDS + WAIT_SECONDS_MAX))
    until "$@"; do
        kill -0 $! || die "a server has exited"
        ((SECONDS < deadline)) || die "timed out waiting for: $*"
        sleep 0.5
    done
}

# start NAME COMMAND...: starts a server, and waits until it is ready.
start() {
    local name=$1
    shift
    "$@" --data-dir "$WORK/$name" "${SERVER_OPTIONS[@]}" >"$WORK/$name.out" 2>"$WORK/$name.log" &
    wait_for test -s "$WORK/$name.out"
}

# announced NAME PREFIX: prints the address that follows PREFIX in a server's first line.
announced() { sed -n "1s|.*$2\([0-9.]*:[0-9]*\).*|\1|p" "$WORK/$1.out"; }

json_field() { python3 -c 'import json, sys; print(json.load(sys.stdin)[sys.argv[1]])' "$1"; }

committed_rows() { find "$WORK/files" -name 'part-*' -exec cat {} +; }

has_more_rows_than() { (($(committed_rows | wc -l) > $1)); }

readonly WORD_COUNT=(-p 2 -D execution.checkpointing.interval=2s "$BUNDLE" -- --query wc --output "$WORK/files/rows")

# count_then_stop NAME OPTION...: runs the job on a server until it has committed rows, stops it, and sets $savepoint.
count_then_stop() {
    local name=$1 address before job
    shift
    address=$(announced "$name" http://)
    before=$(committed_rows | wc -l)

    job=$("$X86" run --json -d -m "$address" "$@" "${WORD_COUNT[@]}" --rate $SENTENCES_PER_SECOND | json_field jobid)
    wait_for has_more_rows_than "$before"
    savepoint=$("$X86" stop --json -m "$address" "$job" -p "$WORK/files/savepoints" | json_field location)
    echo "$name: $(committed_rows | wc -l) rows after $SECONDS s"
}

# QEMU prints nothing if its program is missing.
for file in "$X86" "$ARM" $BUNDLE; do
    [[ -f $file ]] || { echo "$file is missing: run \`just acceptance arm\`, which builds it" >&2; exit 1; }
done

rm -rf "$WORK"
mkdir -p "$WORK/files"

start x86 "$X86" standalone --listen 127.0.0.1:0 --slots 2
count_then_stop x86
stop_servers

start arm "$EMULATOR" "$ARM" standalone --listen 127.0.0.1:0 --slots 2 "${EMULATED_COMPILER[@]}"
count_then_stop arm -s "$savepoint"
stop_servers

# Each TaskManager has one of the job's two slots, so records cross between the architectures.
start jobmanager "$X86" jobmanager --listen 127.0.0.1:0 --rpc 127.0.0.1:0
rpc=$(announced jobmanager 'TaskManagers at ')
start x86-worker "$X86" taskmanager --jobmanager "$rpc" --listen 127.0.0.1:0 --slots 1
start arm-worker "$EMULATOR" "$ARM" taskmanager --jobmanager "$rpc" --listen 127.0.0.1:0 --slots 1 "${EMULATED_COMPILER[@]}"

# The input ends well after the last sentence that the earlier jobs can have read.
sentences=$(((SECONDS + 60) * SENTENCES_PER_SECOND))
timeout $WAIT_SECONDS_MAX "$X86" run -m "$(announced jobmanager http://)" -s "$savepoint" "${WORD_COUNT[@]}" --events $sentences

# The oracle gives each word's final count, and the job writes every count up to that.
python3 tests/oracles/expected/nexmark.py wc $sentences 1000 |
    awk -F, '{ for (count = 1; count <= $2; count++) print $1 "," count }' | sort >"$WORK/expected"
committed_rows | sort >"$WORK/found"
cmp "$WORK/expected" "$WORK/found" || die "the committed rows differ from the expected ones"
echo "mixed cluster: all $(wc -l <"$WORK/found") rows are exact after $SECONDS s"
