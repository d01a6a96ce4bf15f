"""The API and the cluster that the tests share."""

import os
from collections.abc import Iterator

import hosted
import mock_api
import pytest


@pytest.fixture(scope="session")
def api_url() -> Iterator[str]:
    with mock_api.serving() as url:
        yield url


@pytest.fixture(scope="session")
def customer(tmp_path_factory: pytest.TempPathFactory, api_url: str) -> Iterator[hosted.User]:
    """A customer of a cluster with the default runtimes."""
    with hosted.cluster(tmp_path_factory.mktemp("cluster"), os.environ) as admin:
        user = hosted.add_customer(admin, api_url)
        # A test of code needs a grant for the brokers that it names, although it does not connect to them.
        admin.command("tenant", "allow", "acme", f"kafka={api_url.removeprefix('http://')}")
        yield user
