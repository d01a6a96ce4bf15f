"""Passes on the webhook requests that have a valid signature."""

import hashlib
import hmac
import json
import os

from millrace import application, streams


def is_signed(request):
    secret = os.environ["HOOK_SECRET"].encode()
    digest = hmac.new(secret, request["body"].encode(), hashlib.sha256).hexdigest()
    signature = request["headers"].get("x-signature", "")

    is_valid = hmac.compare_digest(signature.encode(), digest.encode())
    if not is_valid:
        print("dropped a request with a wrong signature")
    return is_valid


@application
def webhook(env, args):
    (
        # This stream stores each request with its headers and its exact body.
        env.read(streams.json("starter-in"), uid="input")
        .filter(is_signed)
        .map(lambda request: {"verified": json.loads(request["body"])})
        .write(streams.json("starter-out"), uid="output")
    )
