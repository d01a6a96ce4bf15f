"""Jobs that number the records of each key, from the stream `in` to the stream `out`, and a client that checks them."""

import json
import threading
import time
from pathlib import Path

from suite import Api, Job, sh, until

KEYS = 13
BATCH = 5
PAUSE_S = 0.5

SOURCES = {
    "sql": (
        "query.sql",
        """
CREATE TABLE i (id BIGINT, k INT, p AS PROCTIME()) WITH ('connector' = 'stream', 'stream' = 'in', 'format' = 'json');
CREATE TABLE o (id BIGINT, k INT, n BIGINT) WITH ('connector' = 'stream', 'stream' = 'out', 'format' = 'json');
INSERT INTO o SELECT id, k, COUNT(*) OVER (PARTITION BY k ORDER BY p) FROM i;
""",
    ),
    "python": (
        "app.py",
        """
from millrace import application, native


def number(record, context):
    context.state = (context.state or 0) + 1
    yield {**record, "n": context.state}


@application
def counting(env, args):
    records = env.read(native("stream", "json", name="in"), uid="in").key_by(lambda record: record["k"])
    records.process(number, uid="number").write(native("stream", "json", name="out"), uid="out")
""",
    ),
}

PROGRAM = Path(__file__).resolve().with_name("counting.go")
PROGRAM_FLAGS = "--from stream:in --key k --to stream:out"


def build_program() -> Path:
    """Compiles the job as a plain WASI program, which runs with `PROGRAM_FLAGS`."""
    sh(f"env GOOS=wasip1 GOARCH=wasm go build -o counting.wasm {PROGRAM}")
    return Path("counting.wasm")


def build(language: str, binary: str = "millrace") -> Path:
    name, text = SOURCES[language]
    project = Path(f"counting-{language}")
    sh(f"{binary} new --lang {language} {project}")
    (project / name).write_text(text)
    sh(f"{binary} build {project}")
    return next(project.glob("target/bundles/*.mrb"))


class Counting:
    """Runs a job for a tenant. In the background it appends records, and checks each that comes out."""

    def __init__(self, api: Api, bundle: Path, parallelism: int, interval: str = "1s", flags: str = "") -> None:
        options = {"execution.checkpointing.interval": interval, "restart-strategy.exponential-delay.max-backoff": "3s"}
        api.millrace(
            f"run -d -p {parallelism} {bundle} {flags} " + " ".join(f"-D {key}={value}" for key, value in options.items())
        )
        self.api = api
        self.job: Job = api.newest_job()
        self.job.makes_progress()
        self.sent, self.received = 0, 0
        self.counts = [0] * KEYS
        self.is_sending = True
        self.failures: list[BaseException] = []
        self.threads = [threading.Thread(target=self.guard, args=[part], daemon=True) for part in ("send", "receive")]
        for thread in self.threads:
            thread.start()

    def guard(self, part: str) -> None:
        try:
            while self.is_sending or (part == "receive" and (self.threads[0].is_alive() or self.received < self.sent)):
                getattr(self, part)()
                time.sleep(PAUSE_S)
        except BaseException as error:
            self.failures.append(error)
            raise

    def send(self) -> None:
        ids = range(self.sent, self.sent + BATCH)
        body = "\n".join(json.dumps({"id": number, "k": number % KEYS}) for number in ids)
        answer = json.loads(until("an append", lambda: self.api.text("/streams/in", body, key=str(ids.start))))
        assert (answer["first"], answer["next"]) == (ids.start, ids.stop), f"records from {ids.start} on became {answer}"
        self.sent = ids.stop

    def receive(self) -> None:
        for line in until("the output", lambda: [self.api.text(f"/streams/out?from={self.received}")])[0].splitlines():
            row = json.loads(line)
            count = self.counts[row["k"]]
            right = {"id": count * KEYS + row["k"], "k": row["k"], "n": count + 1}
            assert row == right, f"record {self.received} of the output is {row}, not {right}"
            self.counts[row["k"]] += 1
            self.received += 1

    def catches_up(self) -> None:
        """Waits until the records that were acknowledged so far, and one more batch, have come out."""
        wanted = self.sent + BATCH
        until(f"record {wanted} of job {self.job.id}", lambda: self.failures or self.received >= wanted)
        assert not self.failures, self.failures

    def finish(self) -> int:
        """Stops the job, checks that each acknowledged record has come out once, and returns their number."""
        self.is_sending = False
        until("all output", lambda: not any(thread.is_alive() for thread in self.threads))
        assert not self.failures, self.failures
        self.api.millrace(f"stop {self.job.id}")
        self.receive()
        assert 0 < self.sent == self.received, f"{self.received} records of {self.sent}"
        return self.sent
