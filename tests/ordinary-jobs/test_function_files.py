"""A file that is only a function is tested and deployed, and grows into an application."""

import json
from pathlib import Path

import hosted
import pytest

FUNCTIONS = {
    "py": """
def handle(order, context):
    context.state = (context.state or 0) + order["amount"]
    return {context.key: context.state}
""",
    "js": """
export default async function (order, context) {
  context.state = (context.state ?? 0) + order.amount;
  return { [context.key]: context.state };
}
""",
}

APPLICATIONS = {
    "py": """
from millrace import application, streams

def handle(order, context):
    context.state = (context.state or 0) + order["amount"]
    yield {context.key: context.state}

@application
def totals(env, args):
    orders = env.read(streams.json("py-orders"), uid="input").filter(lambda order: order["amount"] > 0)
    orders.key_by(lambda order: order["item"]).process(handle, uid="handle").write(streams.json("py-totals"), uid="output")
""",
    "js": """
import { application, streams } from "millrace";

function handle(order, context) {
  context.state = (context.state ?? 0) + order.amount;
  context.emit({ [context.key]: context.state });
}

export const functions = application((env) => {
  const orders = env.read(streams.json("js-orders"), { uid: "input" }).filter((order) => order.amount > 0);
  orders.keyBy((order) => order.item).process(handle, { uid: "handle" }).write(streams.json("js-totals"), { uid: "output" });
});
""",
}

ORDER = '{"item": "tea", "amount": 2}'


@pytest.mark.parametrize("language", FUNCTIONS)
def test_a_function_keeps_its_state_when_it_grows_into_an_application(
    language: str, customer: hosted.User, tmp_path: Path
) -> None:
    name, orders, totals = f"{language}-function", f"{language}-orders", f"{language}-totals"
    flags = [f"--from=stream:{orders}", f"--to=stream:{totals}", "--key=item"]
    code = tmp_path / f"app.{language}"
    code.write_text(FUNCTIONS[language])
    form = [f"code=@{code}", f"args={' '.join(flags)}"]

    trial = json.loads(customer.require(f"/deployments/{name}/test", form=[*form, f"input={ORDER}\n{ORDER}"]))
    assert trial["output"][0]["records"] == ['{"tea":2}', '{"tea":4}'], trial

    customer.command("deploy", name, code, *flags)
    assert json.loads(customer.require(f"/deployments/{name}", form=form))["action"] == "keep"
    customer.require(f"/streams/{orders}", "--data-binary", ORDER)
    customer.wait_for_rows(name, totals, 1)

    code.write_text(APPLICATIONS[language])
    assert json.loads(customer.require(f"/deployments/{name}", form=[f"code=@{code}"]))["action"] == "upgrade"
    customer.require(f"/streams/{orders}", "--data-binary", ORDER)
    customer.wait_for_rows(name, totals, 2)

    customer.require(f"/deployments/{name}", "-X", "DELETE")
    assert customer.read(totals).splitlines() == ['{"tea":2}', '{"tea":4}']
