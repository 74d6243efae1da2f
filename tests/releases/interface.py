"""Describes what scripts and monitors see of a build: flags, exit codes, JSON, metrics and pages.

A description is a set of facts, each a line of text. record.py keeps the facts of a release, and
interface_test.py demands each of them from today's programs. New facts are always allowed.
"""

import re
import time
from collections.abc import Iterator
from typing import Any

from local_cluster import WAIT_SECONDS, wait_until
from mixed_cluster import NODES, MixedCluster, Programs, get_page, json_lines

PAGES = ["/livez", "/readyz", "/stoppable", "/metrics"]
# The values of these JSON members are the same in each run. Of all others, only the type is kept.
STEADY_MEMBERS = {
    "topic", "partition", "name", "outcome", "code", "reason", "key", "value", "recordCount",
    "duplicate", "partitionCount", "replicaCount", "internal", "clusterId",
}
# These members come and go with the timing of a run.
PASSING_MEMBERS = {"lastFetchAge", "lastCaughtUpAge", "asOf", "findings"}
# A leader gives up a transfer after half a fetch timeout. On a busy machine, it must be repeated.
TRANSFER = "quorumctl elect orders:0 --to=2 -o json"
# This command runs until it is stopped.
WATCH = "quorumctl watch flags --prefix=web/ -o json"

# Commands for a new cluster, in this order. The text after "<" is the input, a line for each word.
COMMANDS = [
    "quorumctl topic create orders --partitions=2 --replicas=3 -o json",
    "quorumctl topic create orders -o json",
    "quorumctl topic create wide --replicas=9 -o json",
    "quorumctl append orders:0 v1 v2 -o json",
    "quorumctl append orders:0 --key=k1 v3 -o json",
    "quorumctl append orders:0 --key=k1 --tombstone -o json",
    "quorumctl append orders:0 --producer=controller v4 -o json",
    "quorumctl append orders:0 --expected-offset=1 late -o json",
    "quorumctl append orders:1 --batch=2 -o json < 1 2 3 4 5",
    "quorumctl append nowhere:0 v1 -o json",
    "quorumctl append orders:7 v1 -o json",
    "quorumctl append orders v1",
    "quorumctl tail orders:0 --max=5 -o json",
    "quorumctl tail nowhere:0 -o json",
    "quorumctl offsets orders:0 -o json",
    "quorumctl topic list -o json",
    "quorumctl topic describe orders -o json",
    "quorumctl topic describe nowhere -o json",
    "quorumctl quorum describe orders:0 -o json",
    "quorumctl cluster describe -o json",
    "quorumctl status -o json",
    "quorumctl status --bootstrap=127.0.0.1:7109 --timeout=300ms",
    TRANSFER,
    "quorumctl elect orders:0 --to=9 -o json",
    "quorumctl topic create gone -o json",
    "quorumctl topic delete gone -o json",
    "quorumctl topic delete gone -o json",
    "quorumctl nonsense",
    "quorumd --nonsense",
    "quorumd serve --data-dir=nowhere --cluster-id=released --node-id=9",
    "quorumd serve --data-dir=node1 --cluster-id=released --node-id=1",
    # Members, series, certificates and contexts.
    "quorumctl topic apply - -o json < '{\"topics\":[{\"name\":\"jobs\",\"replicas\":3}]}'",
    "quorumctl lead jobs -- true",
    "quorumctl lead jobs -- sh -c 'exit 42'",
    "quorumctl lead nowhere -- true",
    "quorumctl owners jobs -o json",
    "quorumctl append jobs --key=k1 v1 -o json",
    "quorumctl append jobs:0 --summary -o json < 1 2 3",
    "quorumctl tail jobs --last=1 --until-end --linearizable -o json",
    "quorumctl backup --all --into=series --keep=2 -o json",
    "quorumctl verify series -o json",
    "quorumctl doctor -o json",
    "quorumctl bench --duration=1s --partitions=1 -o json",
    "quorumctl certs init --dir=pki --cluster-id=released --node=1=127.0.0.1 -o json",
    "quorumctl certs client shop --dir=pki -o json",
    "quorumctl certs check pki/node-1 -o json",
    "quorumctl certs check nowhere -o json",
    "quorumctl context set test --bootstrap=127.0.0.1:7101 -o json",
    "quorumctl context list -o json",
    "quorumctl context delete test -o json",
    # Growth and rewrites.
    "quorumctl topic create clicks --replicas=3 -o json",
    "quorumctl topic alter clicks --partitions=2 -o json",
    "quorumctl topic alter clicks --partitions=1 -o json",
    "quorumctl append clicks --key=k1 v1 -o json",
    "quorumctl topic alter clicks --partitions=4 -o json",
    "quorumctl backup clicks --to=before -o json",
    "quorumctl rewrite clicks --from=before --to=after --partitions=4 --compact -o json",
    "quorumctl rewrite clicks --from=before --to=uneven --partitions=3 -o json",
    "quorumctl restore clicks --from=after --as=table --after-epoch=1000 -o json",
    "quorumctl table table -o json",
    "quorumctl append clicks --input=json --keep-partitions -o json < '{\"partition\":1}'",
    "quorumctl verify - < truncated",
    # Compacted topics.
    "quorumctl topic create settings --replicas=3 --config=cleanup.policy=compact -o json",
    "quorumctl append settings --key=k1 v1 -o json",
    "quorumctl get settings k1 -o json",
    "quorumctl get settings:0 k2 -o json",
    "quorumctl get orders:0 k1 -o json",
    "quorumctl get nowhere k1 -o json",
    "quorumctl append settings:0 --key=k1 --expected-offset=0 --same-keys late -o json",
    "quorumctl append settings:0 --same-keys v2 -o json",
    "quorumctl backup settings --to=whole -o json",
    "quorumctl verify whole --complete -o json",
    "quorumd dump backup --data-dir=nowhere --topic=settings --to=rescued",
    # Keys and locks.
    "quorumctl topic create flags --keys --replicas=3 -o json",
    "quorumctl put flags web/color blue --if-absent -o json",
    WATCH,
    "quorumctl watch nowhere -o json",
    "quorumctl put flags web/color red --if-absent -o json",
    "quorumctl put flags web/color red --if-value=blue -o json",
    "quorumctl put flags web/size 3 --ttl=1h -o json",
    "quorumctl put flags web/size --value-file=- -o json < 3",
    "quorumctl put orders:0 k1 v1 -o json",
    "quorumctl put nowhere k1 v1 -o json",
    "quorumctl get flags web/color -o json",
    "quorumctl get flags --prefix=web/ -o json",
    "quorumctl get flags web/size --value-file=size",
    "quorumctl list flags -o json",
    "quorumctl list flags --prefix=web/c --keys-only -o json",
    "quorumctl delete flags web/color --if-value=blue -o json",
    "quorumctl delete flags web/color -o json",
    "quorumctl delete flags --prefix=web/ -o json",
    "quorumctl topic create locks --leases --replicas=3 -o json",
    "quorumctl put locks held me --ttl=1h -o json",
    "quorumctl list locks -o json",
    "quorumctl append locks --key=k1 v1 -o json",
    "quorumctl lock locks free -- sh -c 'exit 42'",
    "quorumctl lock locks held --give-up-after=1s -- true",
    "quorumctl rewrite settings --from=whole --to=hashed --keys -o json",
    # Imports and standard input.
    "quorumctl import flags -o json < '{\"keyText\":\"web/color\",\"valueText\":\"blue\"}'",
    "quorumctl import flags -o json < '{\"keyText\":\"web/color\",\"valueText\":\"red\"}'",
    "quorumctl import flags -o json < nonsense",
    "quorumctl delete flags --prefix=web/ --dry-run -o json",
    "quorumctl get flags web/color -o json",
    "quorumctl topic describe locks -o json",
    "quorumctl lock locks held --give-up-after=0 -- true",
    "quorumctl lock locks free --stdin -- sh -c 'read code; exit $code' < 42",
    "quorumctl lead jobs --stdin -- sh -c 'read code; exit $code' < 42",
    # Histories.
    "quorumctl topic alter flags --config=history.ms=1d,history.bytes=64MiB -o json",
    "quorumctl history flags web/color -o json",
    "quorumctl get flags web/color --at=now -o json",
    "quorumctl get flags web/color --at=1d -o json",
    "quorumctl list flags --at=now -o json",
    "quorumctl undo flags web/color --since=1d -o json",
    "quorumctl undo flags web/color --since=1d --until=now --dry-run -o json",
    "quorumctl undo flags web/color --since=1d --until=now --keep-new -o json",
    "quorumctl undo flags web/color --since=1d --until=now -o json",
    # Consumer groups, prefixes and protection.
    "quorumctl append --create signups:0 ada -o json",
    "quorumctl topic create mailer --config=cleanup.policy=compact -o json",
    "quorumctl consume signups --group=mailer --until-end -o json -- cat",
    "quorumctl lag signups --group=mailer -o json",
    "quorumctl seek signups --group=mailer --to=earliest -o json",
    "quorumctl seek signups --group=mailer --repair --dry-run -o json",
    "quorumctl topic create tenants --keys --partitions=8 --by-prefix -o json",
    "quorumctl put tenants acme/db1 small -o json",
    "quorumctl get tenants acme/db1 -o json",
    "quorumctl topic alter tenants --config=tenant.bytes=200 -o json",
    "quorumctl put tenants acme/db2 refused -o json",
    "quorumctl topic alter tenants --config=deletion.protection=true -o json",
    "quorumctl topic delete tenants -o json",
    "quorumctl topic alter tenants --config=deletion.protection=false -o json",
    "quorumctl topic delete tenants -o json",
    # These come last, because they drain a node.
    "quorumctl tail orders:0 --from=latest --max=1 --timeout=300ms -o json",
    "quorumctl topic create events --config=cleanup.policy=delete -o json",
    "quorumctl append events:0 --input=json -o json < '{\"value\":\"djE=\"}' '{\"key\":\"azE=\"}'",
    "quorumctl append events:0 v2 v3 -o json",
    "quorumctl topic alter events --config=retention.bytes=1000000 -o json",
    "quorumctl topic trim events:0 --before=3 -o json",
    "quorumctl read events:0 --from=0 --linearizable -o json",
    "quorumctl read orders:0 --max=2 --linearizable -o json",
    "quorumctl read orders:0 --max=2 --stale-ok -o json",
    "quorumctl topic create owners --config=cleanup.policy=compact -o json",
    "quorumctl append owners:0 --key=k1 v1 -o json",
    "quorumctl table owners:0 -o json",
    "quorumctl table owners:0 --key=k2 -o json",
    "quorumctl snapshot download owners:0 --to=state -o json",
    "quorumctl backup orders --to=backup -o json",
    "quorumctl verify backup -o json",
    "quorumctl verify backup orders -o json",
    "quorumctl restore orders --from=backup --as=copy -o json",
    "quorumctl quorum alter orders:1 --replicas=1,2 --wait -o json",
    "quorumctl node drain 3 -o json",
    "quorumctl node remove 9 -o json",
    "quorumctl cluster upgrade -o json",
]


def server_flags(programs: Programs) -> list[str]:
    """The flags with their defaults, and the ends of their ranges that the server accepts."""
    facts = []
    flag = r"^  (--[a-z-]+) \((\w+), default (.*)\)\n(.*)"
    for name, kind, default, text in re.findall(flag, programs.output("quorumd --help"), re.M):
        facts += [f"{name} is {kind}", f"{name} has the default {default}"]
        facts += [f"{name}={end} is served" for end in range_ends(text)
                  if is_served(programs, f"{name}={end}")]
    return facts


def range_ends(help_text: str) -> list[str]:
    found = re.search(r"Range \[(\d+), (\d+)\]", help_text)
    return list(found.groups()) if found else []


def is_served(programs: Programs, flag: str) -> bool:
    command = f"quorumd serve {MixedCluster.identity(1)} --check-config {flag}"
    return programs.run(command).returncode == 0


def client_flags(programs: Programs, command: str = "quorumctl") -> list[str]:
    facts = [command]
    options = programs.output(f"{command} --help").partition("\nOptions:\n")[2].split("\n\n")[0]
    # A line is "-o, --output TEXT [table]".
    line = re.compile(r"^ {2,6}((?:-\w, )?-\S+)((?: [^ \n]+)*)", re.MULTILINE)
    for names, kind in line.findall(options):
        facts += [f"{command} {name.strip()}" for name in names.split(",")]
        last = f"{command} {names.split(',')[-1].strip()}"
        facts += [f"{last} has the default {value}" for value in re.findall(r" \[(\S+)\]", kind)]
        for choices in re.findall(r"\{(.*?)\}", kind):
            facts += [f"{last}={choice}" for choice in choices.split(",")]
    # A flag whose absence matters names its default in its text.
    named = re.findall(r"^ +(--[a-z-]+) .*; default (\d+)$", options, re.MULTILINE)
    facts += [f"{command} {name} has the default {value}" for name, value in named]
    for verb in programs.verbs(command):
        facts += client_flags(programs, f"{command} {verb}")
    return facts


def _json_facts(path: str, value: Any) -> Iterator[str]:
    name = path.rpartition(".")[2]
    if name in PASSING_MEMBERS:
        return
    if isinstance(value, dict):
        for member, inner in value.items():
            yield from _json_facts(f"{path}.{member}", inner)
    elif isinstance(value, list):
        yield f"{path} is a list"
        for inner in value:
            yield from _json_facts(f"{path}[]", inner)
    elif name in STEADY_MEMBERS and not str(value).startswith("quorumctl-bench-"):
        yield f"{path} = {value!r}"
    else:
        yield f"{path} is {type(value).__name__}"


def command_facts(programs: Programs, command: str) -> list[str]:
    """Runs a command of the form of COMMANDS. Tables are for people, so they are left out."""
    words, _, lines = command.partition(" < ")
    given = "".join(word.strip("'") + "\n" for word in lines.split())
    done = programs.run_until(words, '"synced"') if command == WATCH else programs.run(words, given)
    deadline = time.monotonic() + WAIT_SECONDS
    while command == TRANSFER and done.returncode != 0 and time.monotonic() < deadline:
        done = programs.run(words)
    # On a busy machine, doctor finds slow syncs.
    code = 0 if " doctor " in words and done.returncode == 10 else done.returncode
    facts = [f"exit code {code}"]
    facts += re.findall(r"^FATAL reason=\w+", done.stderr, re.MULTILINE)
    if "-o json" in words:
        documents = json_lines(done.stdout)
        facts.append(f"{len(documents)} lines")
        for number, document in enumerate(documents, 1):
            facts += sorted(set(_json_facts(f"line {number}: ", document)))
    return facts


def await_calm(programs: Programs, created: list[Any]) -> None:
    """Waits until no partition is being created or lacks a voter, so that answers are steady.
    `created` collects the topics that need no second look while they stay the same."""
    def calm() -> bool:
        if programs.run("quorumctl status -o json").returncode != 0:
            return False
        for topic in json_lines(programs.output("quorumctl topic list -o json"))[0]["topics"]:
            if topic not in created:
                described = programs.output(f"quorumctl topic describe {topic['name']} -o json")
                if "CREATING" in described:
                    return False
                created.append(topic)
        return all(get_page(node, "/readyz")[0] == 200 for node in NODES)

    wait_until("a calm cluster", calm, pause=0.1)


def fold_catalog(programs: Programs) -> None:
    """Lets the catalog grow until it has an image, because `status` then has more members."""
    def folded() -> bool:
        if "compactionHorizon" in programs.run("quorumctl status -o json").stdout:
            return True
        programs.insist("quorumctl topic create filler")
        programs.insist("quorumctl topic delete filler")
        return False

    wait_until("the catalog is folded", folded, pause=0.1)


def page_facts() -> list[str]:
    """The pages, and the names, types and labels of the metrics, of all nodes together."""
    facts = {f"{path} exists" for path in PAGES if get_page(1, path)[0] in (200, 503)}
    for node in NODES:
        text = get_page(node, "/metrics")[1]
        facts |= {f"{name} is a {kind}" for name, kind in re.findall(r"# TYPE (\S+) (\S+)", text)}
        for name, labels in re.findall(r"^(\w+)\{(.*)\} ", text, re.MULTILINE):
            facts |= {f"{name} has the label {label}" for label in re.findall(r'(\w+)="', labels)}
    return sorted(facts)


def cluster_facts(programs: Programs, commands: list[str]) -> tuple[list[list[str]], list[str]]:
    """Founds a cluster, and returns the facts of each command, and then those of the pages."""
    with MixedCluster(programs.folder) as cluster:
        cluster.found(programs)
        fold_catalog(programs)
        results: list[list[str]] = []
        created: list[Any] = []
        for command in commands:
            await_calm(programs, created)
            results.append(command_facts(programs, command))
        return results, page_facts()


def describe(programs: Programs) -> dict[str, Any]:
    results, pages = cluster_facts(programs, COMMANDS)
    return {
        "quorumd": server_flags(programs),
        "quorumctl": client_flags(programs),
        "commands": [{"command": c, "facts": f} for c, f in zip(COMMANDS, results, strict=True)],
        "pages": pages,
    }
