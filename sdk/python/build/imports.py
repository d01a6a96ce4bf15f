"""An application whose builder imports the project's packages. ``millrace build`` runs it in the runtime, in place of ``app.py``."""

import importlib

from millrace import Args, Environment, application, files
from millrace.application import Failed

PACKAGES: dict[str, list[str]] = {}
"""The modules of each package, of which one has to work. ``install.py`` appends them."""


def failure(modules: list[str]) -> str | None:
    """Returns why the first module cannot be imported, if none can."""
    errors = []
    for module in modules:
        # If the import ends the instance, this is all that names it.
        print(f"importing {module}", flush=True)
        try:
            importlib.import_module(module)
        except (Exception, SystemExit) as error:  # noqa: BLE001 - a module may raise anything
            errors.append(f"`import {module}` fails with {type(error).__name__}: {error}")
        else:
            return None
    return errors[0] if errors else None


@application
def imports(env: Environment, _args: Args) -> None:
    """Fails if a package cannot be imported."""
    if refused := [f"  {package}: {why}\n" for package, modules in PACKAGES.items() if (why := failure(modules))]:
        raise Failed(
            f"these packages cannot be imported in the runtime, which is CPython 3.14 for WASI:\n{''.join(refused)}"
            "Use other versions or packages, and list packages that only tests need in another file. If the application never "
            "imports one of them, run `pip install --no-deps --target packages NAME` for the others, add `packages` to `files` "
            "in millrace.toml, and remove `install-dependencies`"
        )
    env.read(files.lines("in")).write(files.write_lines("out"))
