"""One attempt to lock, through the bare call Lock."""

import uuid
from typing import Any

from gate_support import Outcome
from key_case import Keys
from local_cluster import wait_until


class Locker:
    """By default its key is `job`, and its lock does not expire during a test."""

    def __init__(self, keys: Keys, **fields: Any) -> None:
        self._keys = keys
        self._request = {"key": "job", "nonce": str(uuid.uuid4()), "ttl": {"seconds": 3600},
                         **fields}

    def call(self, keys: Keys | None = None, **fields: Any) -> Outcome:
        outcome = (keys or self._keys).call("Lock", **self._request | fields)
        if outcome.reason == "OK":
            assert outcome.response.ticket, f"an answer has no ticket: {outcome.response}"
            self._request["ticket"] = outcome.response.ticket
        return outcome

    def ask(self, keys: Keys | None = None, **fields: Any) -> Any:
        """Returns the response of a call that must succeed."""
        outcome = self.call(keys, **fields)
        assert outcome.reason == "OK", outcome
        return outcome.response

    def acquire(self) -> Any:
        return wait_until("the lock is held",
                          lambda: (answer := self.ask()).HasField("held") and answer, pause=0).held

    def write(self, keys: Keys, held: Any) -> Outcome:
        """A fenced write."""
        key = self._request["key"]
        return keys.call("Txn", conditions=[{"key": key, "if_value": held.value}],
                         puts=[{"key": f"{key}/work", "value": "v"}])
