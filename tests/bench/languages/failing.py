"""Counts generated numbers by their last three digits. Fails on those that end in `--bad`."""

from millrace import Args, Environment, application, native


@application
def numbers(env: Environment, args: Args) -> None:
    bad = args.get("bad")

    def count(total: int | None, number: str) -> int:
        if number.endswith(bad):
            raise ValueError("a bad number")
        return (total or 0) + 1

    numbers = env.read(native("datagen", rows=int(args.get("rows"))))
    numbers.key_by(lambda number: number[-3:]).fold(count).write(native("discard", "json"))
