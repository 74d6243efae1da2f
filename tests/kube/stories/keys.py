"""Kubernetes rotates the signing key of its service accounts under load, and no client ends.

The apiserver restarts for that, so the clients run outside of the pods, with tokens from
`kubectl create token`. The token of the new key is that of another account. So the load can outlive
the grants of the first account only if both clients have moved to the new key.
"""

import base64
import json
import os
import signal
import time
from pathlib import Path
from typing import Any

import manual
from load import Load
from namespace import Namespace, expect, wait_until
from story import Story

# A client reads its token file once a minute. A stream that it has opened just before ends a minute
# after the age of its connection.
CONNECTION_AGE = "--connection-age-ms=10000"
MOVE_SECONDS = 60 + 11 + 60 + 5


def tell(story: Story) -> None:
    space, nodes = story.space, story.nodes
    story.await_turn()
    with story.step("install"):
        values = manual.example_values() | {"extraFlags": [CONNECTION_AGE]}
        values["topics"].append({"name": "live", "config": {
            "cleanup.policy": "compact", "key.partitioner": "murmur2", "segment.bytes": "4MiB",
            "key.leases": True}})
        space.write_values(values)
        space.follow("Make the certificates")
        space.follow("Install with your certificate")
        nodes.await_whole(3)
    with story.step("a declared topic takes a key with a TTL"):
        nodes.ctl("put live member here --ttl=60s")
    pods = nodes.pods()
    addresses = [f"{pod['status']['podIP']}:7101" for pod in pods.values()]
    client = "quorumctl --tls-dir=trust --tls-server-name=quorum --token-file=token"
    with story.step("clients call with a token of the first key"):
        space.run("mkdir trust && cp pki/admin/ca.crt trust")
        for account in ("before", "after"):
            space.run(f"kubectl create serviceaccount {account}")
            nodes.ctl(f"access grant {principal(space, account)} manage orders")
        old_kid = issue_token(space, "before")
        story.load = Load(space, f"{client} --bootstrap={','.join(addresses)}")
    with story.step("each node takes a token of the new key"):
        rotate_key(space)
        expect(issue_token(space, "after") != old_kid, "Kubernetes signs with the old key")
        for address in addresses:
            said = space.run(f"{client} --bootstrap={address} --direct access whoami")
            expect(principal(space, "after") in said, f"the node at {address} says: {said}")
    with story.step("the clients move to the new key"):
        time.sleep(MOVE_SECONDS)
        nodes.ctl(f"access revoke {principal(space, 'before')} manage orders")
        # A stream with the old token would end within a second.
        time.sleep(2)
    with story.step("check the whole history"):
        story.finish_load()
        for node, pod in nodes.pods().items():
            expect(container(pod) == container(pods[node]), f"node {node} was restarted")


def principal(space: Namespace, account: str) -> str:
    return f"jwt:system:serviceaccount:{space.name}:{account}"


def container(pod: Any) -> str:
    return str(pod["status"]["containerStatuses"][0]["containerID"])


def issue_token(space: Namespace, account: str) -> str:
    """Replaces the file `token`, as the kubelet does. Returns the `kid` of its key."""
    space.run(f"kubectl create token {account} --audience=quorum >token.new && mv token.new token")
    header = (space.folder / "token").read_text().partition(".")[0]
    return str(json.loads(base64.urlsafe_b64decode(header + "=="))["kid"])


def rotate_key(space: Namespace) -> None:
    """The apiserver signs with the first key of its file, and publishes all (cluster/init.sh)."""
    state = Path(os.environ["KUBECONFIG"]).parent
    keys = state / "accounts.key"
    keys.write_text(space.run("openssl ecparam -name prime256v1 -genkey -noout") + keys.read_text())
    os.kill(int((state / "apiserver.pid").read_text()), signal.SIGKILL)
    ask = "kubectl get --raw /readyz && kubectl get --raw /openid/v1/jwks"
    count = keys.read_text().count("BEGIN")
    wait_until("the apiserver publishes all keys",
               lambda: space.attempt(ask).stdout.count('"kid"') == count)
