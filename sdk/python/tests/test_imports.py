"""The check of source files that were uploaded without a build."""

from functools import partial

import millrace_imports
import pytest

from millrace.application import Failed, guarded

SIBLINGS = {
    "rules/__init__.py": "LIMIT = 1",
    "rules/good.py": "from . import LIMIT, good",
    "rules/bad.py": "\n\nfrom .absent import x",
    "tools/deep/text.py": "import os.path",
    "broken.py": "\nreturn 1",
    "random.py": "",
    "json/data.txt": "",
    # As after `pip install --target .`
    "client/__init__.py": "def over_http2():\n    import absent",
    "client/_parser.cpython-311-x86_64-linux-gnu.so": "native",
    "http_client-1.2.dist-info/RECORD": "client/__init__.py,,\nclient/_parser.cpython-311-x86_64-linux-gnu.so,,\n",
    "pydantic/__init__.py": "",
    "pydantic-1.10.dist-info/RECORD": "pydantic/__init__.py,,\n",
    "numpy/__init__.py": "",
    "numpy/core/umath.abi3.so": "native",
}


def check(root, body):
    """Checks an application whose function has this body, from line 2 on."""
    indented = body.replace("\n", "\n    ")
    for name, text in {**SIBLINGS, "app.py": f"def handle(record):\n    {indented}"}.items():
        (root / name).parent.mkdir(parents=True, exist_ok=True)
        (root / name).write_text(text)
    guarded(partial(millrace_imports.check, root, "app.py"))


@pytest.mark.parametrize(
    "body",
    [
        "import json.decoder, xml.dom.minidom, rules.good",
        "from millrace import files",
        "from tools.deep import text",
        "import client, pydantic",
        "try: import numpy\nexcept ImportError: pass",
        "try: import absent\nexcept (OSError, ImportError): pass",
        "with contextlib.suppress(ImportError): import absent",
        "if typing.TYPE_CHECKING: import absent",
        "if sys.platform == 'win32': import absent",
        "if HAS_ABSENT: import absent",
    ],
)
def test_available_and_guarded_imports_pass(tmp_path, body):
    check(tmp_path, body)


@pytest.mark.parametrize(
    ("body", "message"),
    [
        ("if record: import absent.part", 'app.py", line 2.*absent.*millrace deploy NAME app.py'),
        ("import client._parser", 'app.py", line 2.*http_client 1.2 needs its extension module client/_parser'),
        ("import numpy", 'app.py", line 2.*millrace runtimes build --with numpy'),
        ("from jiter import from_json", 'app.py", line 2.*millrace runtimes build --with pydantic'),
        ("try: import absent\nexcept KeyError: pass", 'app.py", line 2.*absent'),
        ("import lzma", 'app.py", line 2.*WebAssembly'),
        ("import random", 'app.py", line 2.*Rename'),
        ("from rules import absent", 'app.py", line 2.*cannot import name'),
        ("from rules import bad", 'rules/bad.py", line 3.*rules.absent'),
        ("import broken", 'broken.py", line 2.*SyntaxError'),
        ("print(", 'app.py", line 2.*SyntaxError'),
    ],
)
def test_a_mistake_is_reported_with_its_file_and_line(tmp_path, body, message):
    with pytest.raises(Failed, match=f'(?s)^File "[^"]*{message}'):
        check(tmp_path, body)
