"""The clock of a seed's run, the record of what happened in it, and the threads that report there."""

import threading
import time
import traceback
from collections.abc import Callable
from datetime import UTC, datetime
from pathlib import Path

FILE = Path("journal.log")


class Journal:
    def __init__(self) -> None:
        # Until the plan begins, the clock shows 0.
        self.began: float | None = None
        self.lines: list[tuple[str, str]] = []
        self.problems: list[str] = []
        self.lock = threading.Lock()

    def start_clock(self) -> None:
        self.began = time.monotonic()

    def now_s(self) -> float:
        if self.began is None:
            return 0
        return time.monotonic() - self.began

    def sleep_until(self, at_s: float) -> None:
        time.sleep(max(0, at_s - self.now_s()))

    def note(self, subject: str, text: str) -> str:
        """Adds a line. It also has the time of day, by which it can be found in the logs of the processes."""
        time_of_day = datetime.now(UTC).time().isoformat("milliseconds")
        line = f"{self.now_s():7.1f} s  {time_of_day}  {subject}: {text}"
        with self.lock, FILE.open("a") as file:
            self.lines.append((subject, line))
            print(line, file=file)
        return line

    def fail(self, text: str) -> None:
        """Makes the seed fail. The run continues, so that its report also says whether the data is exact."""
        self.problems.append(self.note("problem", text))

    def about(self, *subjects: str) -> str:
        return "\n".join(line for subject, line in self.lines if subject in subjects)

    def in_background(self, action: Callable[[], None]) -> threading.Thread:
        """Starts a thread whose exception makes the seed fail."""

        def run() -> None:
            try:
                action()
            except Exception:  # noqa: BLE001 (the report shows it)
                self.fail(traceback.format_exc())

        thread = threading.Thread(target=run, daemon=True)
        thread.start()
        return thread
