"""A hosting company's whole business, with two tenants. business.py generates `millrace_client`."""

import importlib
import inspect
import io
import json
import math
import os
import pkgutil
import signal
import time
from collections import Counter
from collections.abc import Callable
from http import HTTPStatus
from pathlib import Path
from types import ModuleType
from typing import Any

from millrace_client import AuthenticatedClient, api, models
from millrace_client.api.access import (
    access_add_tenant,
    access_change_tenant,
    access_create_token,
    access_details,
    access_remove_tenant,
)
from millrace_client.api.deployments import (
    deployments_deploy,
    deployments_details,
    deployments_rollback,
    deployments_version,
    deployments_versions,
)
from millrace_client.api.group import group_status
from millrace_client.api.jobs import jobs_details
from millrace_client.api.logs import logs_of_deployment
from millrace_client.api.previews import previews_preview, previews_test
from millrace_client.api.streams import streams_append, streams_read
from millrace_client.api.usage import usage_days, usage_usage
from millrace_client.types import File

GUIDE = Path(__file__).parents[3] / "docs/operate/hosting.md"
FIRST_CODE = GUIDE.read_text().split("```js\n")[1].split("```")[0]
SECOND_CODE = FIRST_CODE.replace("${context.key}", "${context.key.toUpperCase()}")

NAME = "totals"
PATIENCE_SECONDS = 180


def wait_until(what: str, condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + PATIENCE_SECONDS
    while not condition():
        assert time.monotonic() < deadline, f"timed out waiting for {what}"
        time.sleep(0.25)


class User:
    def __init__(self, address: str, token: str) -> None:
        self.address = address
        self.client = AuthenticatedClient(f"http://{address}", token, timeout=PATIENCE_SECONDS)

    def status(self, operation: ModuleType, *path: object) -> HTTPStatus:
        return HTTPStatus(operation.sync_detailed(*path, client=self.client).status_code)

    def call(self, operation: ModuleType, *path: object, **arguments: object) -> Any:
        response = operation.sync_detailed(*path, client=self.client, **arguments)
        assert response.status_code < HTTPStatus.BAD_REQUEST, (operation.__name__, response.content)
        return response.parsed


class Customer(User):
    """Signs up, and keeps track of the output that its job should have."""

    def __init__(self, admin: User, tenant: str, currency: str) -> None:
        quotas = {"jobs": 3, "slots": 2}
        admin.call(access_add_tenant, body=models.NewTenant.from_dict({"name": tenant, "quotas": quotas}))
        assert admin.call(access_details, tenant).quotas.to_dict() == quotas

        wanted = models.NewToken.from_dict({"role": "developer"})
        super().__init__(admin.address, admin.call(access_create_token, body=wanted, millrace_tenant=tenant).token)
        self.tenant = tenant
        self.currency = currency
        self.total = 0
        self.expected: list[str] = []

    def form(self, code: str) -> dict[str, Any]:
        return {"code": File(io.BytesIO(code.encode()), "app.js"), "env": [f"CURRENCY={self.currency}"]}

    def deploy(self, code: str, wait: bool = True) -> Any:
        return self.call(deployments_deploy, NAME, body=models.DeploymentsDeployBody(**self.form(code)), wait=wait)

    def order(self, amount: int, shown_as: str = "tea") -> None:
        """Sends an order twice with the same key, and checks all output so far."""
        record = json.dumps({"item": "tea", "amount": amount}).encode()
        for _ in range(2):
            self.call(streams_append, "orders", body=File(io.BytesIO(record)), idempotency_key=str(len(self.expected)))

        self.total += amount
        self.expected.append(f"{shown_as}: {self.total} {self.currency}")
        self.call(streams_read, "totals", follow=True, limit=len(self.expected))
        output = self.call(streams_read, "totals").splitlines()
        assert output == self.expected, output


def launch(customer: Customer) -> None:
    body = models.PreviewsTestBody(**customer.form(FIRST_CODE), input_='{"item": "jam", "amount": 9}')
    result = customer.call(previews_test, NAME, body=body)
    assert result.passed, result
    assert result.output[0].records == [f"jam: 9 {customer.currency}"], result
    assert "adding 9" in "".join(result.log), result
    assert customer.status(deployments_details, NAME) == HTTPStatus.NOT_FOUND

    assert customer.deploy(FIRST_CODE).status == models.DeploymentStatus.RUNNING
    assert customer.deploy(FIRST_CODE).action == "keep"


def upgrade_through_a_failover(customer: Customer, leader_pid: int) -> None:
    preview = customer.call(previews_preview, NAME, body=models.PreviewsPreviewBody(**customer.form(SECOND_CODE)))
    (difference,) = preview.differences
    assert difference.removed == customer.expected, preview
    assert difference.added == [line.upper() for line in customer.expected], preview

    version = customer.deploy(SECOND_CODE, wait=False).version
    os.kill(leader_pid, signal.SIGKILL)
    wait_until("a new leader", lambda: customer.status(deployments_details, NAME) == HTTPStatus.OK)
    wait_until("the upgrade", lambda: customer.call(deployments_version, NAME, version).outcome != "pending")

    upgraded = customer.call(deployments_version, NAME, version)
    assert upgraded.outcome == models.VersionOutcome.SUCCEEDED, upgraded


def check_log(customer: Customer, amounts: list[int], foreign_amount: int) -> None:
    def has_logged(amount: int) -> bool:
        return f"adding {amount}" in customer.call(logs_of_deployment, NAME).log

    wait_until("the log of all versions", lambda: all(map(has_logged, amounts)))
    assert not has_logged(foreign_amount)


def check_every_read(admin: User, customer: Customer) -> None:
    """Checks that the client can decode each response for which the job supplies the path."""
    job = customer.call(jobs_details, customer.call(deployments_details, NAME).job_id)
    known = {"client": admin.client, "millrace_tenant": customer.tenant, "tenant": customer.tenant, "deployment": NAME}
    known |= {"jobid": job.jid, "applicationid": job.jid, "vertexid": job.vertices[0].id, "subtaskindex": 0}
    # These never end, wait for records, or cancel the job.
    excluded = (".events.", ".peek.", ".results.", ".flame_graphs.", "cancel")

    decoded = 0
    for module in pkgutil.walk_packages(api.__path__, f"{api.__name__}."):
        if module.ispkg or any(word in module.name for word in excluded):
            continue

        operation = importlib.import_module(module.name)
        parameters = inspect.signature(operation.sync_detailed).parameters
        required = {name for name, parameter in parameters.items() if parameter.default is parameter.empty}
        if '"method": "get"' in inspect.getsource(operation) and required <= known.keys():
            response = operation.sync_detailed(**{name: known[name] for name in parameters if name in known})
            decoded += response.status_code == HTTPStatus.OK

    assert decoded > 50, decoded


def total_of(rows: list[Any]) -> Counter[str]:
    total: Counter[str] = Counter()
    for row in rows:
        total.update(row.used.to_dict())
    return total


def check_bill(admin: User, customer: Customer) -> None:
    def billed_by_name() -> Counter[str]:
        days = admin.call(usage_days, customer.tenant).days
        return total_of([row for day in days for row in day.names if row.name == NAME])

    wait_until("the usage of all records", lambda: billed_by_name()["records"] >= len(customer.expected))
    named = billed_by_name()
    assert named["records"] == len(customer.expected), named
    assert named["processor-seconds"] > 0 and named["slot-seconds"] > 0, named

    usage = admin.call(usage_usage, customer.tenant)
    assert total_of(usage.months)["records"] == len(customer.expected), usage
    for meter, amount in total_of(usage.months).items():
        assert math.isclose(total_of(usage.jobs)[meter], amount, abs_tol=1e-9), (meter, usage)


def suspend_and_resume(admin: User, customer: Customer) -> None:
    def job_status() -> Any:
        return admin.call(deployments_details, NAME, millrace_tenant=customer.tenant).status

    admin.call(access_change_tenant, customer.tenant, body=models.TenantChange(suspended=True))
    assert customer.status(deployments_details, NAME) == HTTPStatus.FORBIDDEN
    wait_until("the job to stop", lambda: job_status() == models.DeploymentStatus.STOPPED)

    change = models.TenantChange(suspended=False, resume_jobs=True)
    assert admin.call(access_change_tenant, customer.tenant, body=change).resumed == [NAME]


def run(admin_token: str, pids: dict[str, int]) -> None:
    # All requests go to a follower, which forwards them to the leader.
    addresses = list(pids)
    leader = addresses.pop(User(addresses[0], admin_token).call(group_status).leader - 1)
    admin = User(addresses[0], admin_token)

    acme = Customer(admin, "acme", "EUR")
    globex = Customer(admin, "globex", "USD")
    launch(acme)
    launch(globex)
    acme.order(1)
    globex.order(50)

    # A leader that dies takes its last ten seconds of usage with it. Exact bills need the usage so far to be saved.
    check_bill(admin, acme)
    check_bill(admin, globex)

    upgrade_through_a_failover(acme, pids[leader])
    acme.order(2, shown_as="TEA")
    globex.order(60)

    acme.call(deployments_rollback, NAME)
    acme.order(3)
    history = acme.call(deployments_versions, NAME).versions
    assert [(entry.version, entry.rollback_to) for entry in history] == [(3, 1), (2, None), (1, None)], history
    check_every_read(admin, acme)

    suspend_and_resume(admin, acme)
    acme.order(4)
    check_log(acme, [1, 2, 3, 4], foreign_amount=50)
    check_log(globex, [50, 60], foreign_amount=1)
    check_bill(admin, acme)
    check_bill(admin, globex)

    admin.call(access_remove_tenant, acme.tenant, purge=True)
    assert acme.status(deployments_details, NAME) == HTTPStatus.UNAUTHORIZED
    assert total_of(admin.call(usage_usage, acme.tenant).months)["records"] == len(acme.expected)
    globex.order(70)
