"""Runs the grpcurl examples of some documents against a cluster, in order, and checks the answers.

usage: api_examples.py GRPCURL BASE_PORT DOCUMENT...

An example is an indented block: a command, and then its answer, with `#` before each line. The
answer in the document may leave out fields, and most numbers may differ (scalars_match). Prints one
line for each example, and "N passed, N failed" at the end. A call of the API without an example is
a failure, too.
"""

import json
import os
import re
import subprocess
import sys

from local_cluster import WAIT_SECONDS

CLIENT_SERVICE = re.compile(r"quorum\.v1\.(?!(?:Voter|Observer|Node)Service)\w+")
# Fields whose numbers must be exactly those of the document, because they are the same in every
# run.
EXACT = {"partition", "partitionCount", "replicaCount", "offsetDelta", "recordCount", "code"}
EXACT |= {"laneCount", "count", "formatLevel"}
ADDRESS_OR_ID = re.compile(r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}|[\w.]+:\d+")


def blocks(text):
    """Yields (command, expected answer) for each indented block that calls grpcurl."""
    for block in re.findall(r"(?:^    .*\n(?:\n(?=    ))?)+", text, re.MULTILINE):
        for part in re.split(r"\n\n", block):
            lines = [line[4:] for line in part.splitlines()]
            command = "\n".join(line for line in lines if not line.startswith("#"))
            answer = "\n".join(line[1:] for line in lines if line.startswith("#"))
            if command.startswith("grpcurl "):
                yield command, answer.strip()


def json_documents(text):
    decoder = json.JSONDecoder()
    documents = []
    while text.strip():
        document, end = decoder.raw_decode(text.lstrip())
        documents.append(document)
        text = text.lstrip()[end:]
    return documents


def missing_from(expected, actual, path="answer"):
    """Returns what the actual answer lacks; empty if it has everything that is expected."""
    if isinstance(expected, dict):
        if not isinstance(actual, dict):
            return f"{path} is {actual!r}"
        for key, value in expected.items():
            if key not in actual:
                return f"{path}.{key} is missing"
            missing = missing_from(value, actual[key], f"{path}.{key}")
            if missing:
                return missing
        return ""
    if isinstance(expected, list):
        return missing_elements(expected, actual, path)
    return "" if scalars_match(expected, actual, path) else f"{path} is {actual!r}"


def missing_elements(expected, actual, path):
    """The expected elements must appear in this order. Others may lie between them."""
    position = 0
    for element in expected:
        why = [missing_from(element, other, path) for other in actual[position:]]
        if "" not in why:
            return f"{path}: no element is {json.dumps(element)}; {why[:1]}"
        position += why.index("") + 1
    return ""


def scalars_match(expected, actual, path):
    if expected == actual:
        return True
    if type(expected) is not type(actual) or path.rsplit(".", 1)[-1] in EXACT:
        return False
    if isinstance(expected, bool):
        return False
    if isinstance(expected, int):
        return True
    if expected == "..." or (expected.isdigit() and actual.isdigit()):
        return True
    return bool(ADDRESS_OR_ID.fullmatch(expected) and ADDRESS_OR_ID.fullmatch(actual))


def judge(answer, done):
    """Compares the result of a command with the expected answer. Empty if they agree."""
    printed = done.stdout.decode()
    failure = re.match(r"exit (\d+): (\w+) ?(.*)", answer)
    if failure:
        if done.returncode != int(failure.group(1)):
            return f"exit {done.returncode}: {printed}"
        said = re.sub(r"\s", "", printed)
        wanted = [f'"reason":"{failure.group(2)}"', re.sub(r"\s", "", failure.group(3))]
        return "" if all(text in said for text in wanted) else printed
    if done.returncode != 0:
        return f"exit {done.returncode}: {printed}"
    if not answer:
        return "the example does not say what is answered"
    missing = missing_from(json_documents(answer), json_documents(printed))
    return missing and f"{missing}\n{printed}"


def run(grpcurl, base_port, command):
    for node in range(3):
        command = command.replace(f"127.0.0.1:{7101 + node}", f"127.0.0.1:{base_port + node}")
    path = os.path.dirname(os.path.abspath(grpcurl)) + ":" + os.environ["PATH"]
    return subprocess.run(
        ["bash", "-c", command], env=dict(os.environ, PATH=path), stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT, timeout=WAIT_SECONDS, check=False,
    )


def main():
    grpcurl, base_port, documents = sys.argv[1], int(sys.argv[2]), sys.argv[3:]
    examples = []
    for document in documents:
        with open(document, encoding="utf-8") as stream:
            examples += blocks(stream.read())
    failed = passed = 0

    def verdict(name, wrong):
        nonlocal failed, passed
        print(f"  FAIL  {name}\n{wrong}" if wrong else f"  ok    {name}", flush=True)
        failed, passed = failed + bool(wrong), passed + (not wrong)

    for command, answer in examples:
        call = re.search(r"\S+/\w+", command.rsplit("127.0.0.1", 1)[1])
        wrong = judge(answer, run(grpcurl, base_port, command))
        verdict(f"example: {call.group() if call else command}", wrong and f"{command}\n{wrong}")
    services = run(grpcurl, base_port, "grpcurl -plaintext 127.0.0.1:7101 list").stdout.decode()
    verdict("reflection lists the services", "" if "quorum.v1.LogService" in services else "no")
    for service in CLIENT_SERVICE.findall(services):
        listed = run(grpcurl, base_port, f"grpcurl -plaintext 127.0.0.1:7101 list {service}")
        for name in listed.stdout.decode().split():
            call = "/".join(name.rsplit(".", 1))
            shown = any(command.rstrip().endswith(call) for command, _ in examples)
            verdict(f"an example calls {call}", "" if shown else "no example calls it")
    print(f"{passed} passed, {failed} failed")
    return 0 if passed and not failed else 1


if __name__ == "__main__":
    sys.exit(main())
