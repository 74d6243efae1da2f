"""Lets a secured cluster of a release store grants, tokens and quotas, and notes what they allow.

data_test.py reads the note. It has these members:
  answers  commands of the administrator, with the JSON that they print
  calls    commands of other principals, with their facts (interface.py)
  pages    the facts of the pages and metrics of secured nodes
  keys     a note of key_data.py that a tenant has made; only from format level 8 on

The archive has the directories of killed nodes, the certificates, the tokens and a context. Its
keys are those of this test cluster alone. No token expires within a hundred years.
"""

import shutil
from typing import Any

import interface
from key_data import PREFIX, TENANTS, KeyTopic
from mixed_cluster import BOOTSTRAP, Programs, SecuredCluster, json_lines
from release import Release
from stamped import certificate_of, disconnect, open_channel
from stored_data import DIRECTORIES

CLIENTS = ("shop", "revoked")
TOKENS = {"reports": "", "lasting": "--expires=36500d", "deleted": ""}
# These changes end up in an image of the catalog.
FIRST_CHANGES = [
    "topic create shop.orders --replicas=3",
    "topic create private --replicas=3",
    "append shop.orders:0 first second",
    "access grant cn:shop manage 'shop.*'",
    "access grant cn:revoked read shop.orders",
    "access grant 'token:*' read shop.orders",
    "access grant jwt:system:serviceaccount:shop:api fence shop.orders",
    "quota set cn:shop --write-bytes-per-second=10MiB --calls-max=100",
    "quota set --topic='shop.*' --partitions-max=4",
    f"topic create {TENANTS} --keys --by-prefix --replicas=3",
    f"put {TENANTS} other/secret value",
    f"access grant cn:shop read '{TENANTS}/{PREFIX}*'",
    f"access grant cn:revoked read '{TENANTS}/100%/*'",
]
# These are only in its log.
LAST_CHANGES = [
    "access grant token:lasting observe",
    "access revoke cn:revoked read shop.orders",
    "token delete deleted",
    f"access grant cn:shop write '{TENANTS}/{PREFIX}*'",
]
ANSWERS = [
    "quorumctl access list -o json",
    "quorumctl tail shop.orders:0 --until-end --linearizable -o json",
]
READ = "quorumctl tail shop.orders:0 --max=2 -o json"
CALLS = [
    "quorumctl access whoami -o json --tls-dir=pki/shop",
    "quorumctl append shop.orders:0 third -o json --tls-dir=pki/shop",
    "quorumctl append private:0 refused -o json --tls-dir=pki/shop",
    "quorumctl topic create shop.carts --partitions=4 -o json --tls-dir=pki/shop",
    f"{READ} --tls-dir=pki/revoked",
    f"{READ} --tls-dir=trust",
    *(f"{READ} --tls-dir=trust --token-file={name}.token" for name in TOKENS),
    "quorumctl append shop.orders:0 refused -o json --tls-dir=trust --token-file=reports.token",
    "quorumctl offsets private:0 -o json --tls-dir=trust --token-file=lasting.token",
    "quorumctl context list -o json",
    *(f"quorumctl {words} -o json --tls-dir=pki/shop" for words in (
        f"get {TENANTS} {PREFIX}1", f"put {TENANTS} {PREFIX}new value",
        f"get {TENANTS} other/secret", f"put {TENANTS} other/secret refused", f"list {TENANTS}",
        f"tail {TENANTS} --until-end")),
    f"quorumctl list {TENANTS} --prefix=100%/ -o json --tls-dir=pki/revoked",
]


def tenants_topic(programs: Programs) -> KeyTopic:
    """The calls are those of cn:shop, which is confined to PREFIX."""
    return KeyTopic(TENANTS, open_channel(credentials=certificate_of(programs.folder / "pki/shop")))


def _store_tenant(programs: Programs) -> dict[str, Any]:
    topic, watches = tenants_topic(programs), []
    for number in range(4):
        programs.insist(f"quorumctl put {TENANTS} {PREFIX}{number} value --tls-dir=pki/shop")
        watches.append(topic.watch())
    return topic.listing() | {"watches": watches}


def record_secured(release: Release, programs: Programs) -> None:
    folder, admin = programs.folder, SecuredCluster.as_admin(programs)
    SecuredCluster.issue_certificates(programs, *CLIENTS)
    (folder / "trust").mkdir()
    shutil.copy(folder / "pki/ca/ca.crt", folder / "trust")
    programs.output(f"quorumctl context set released --bootstrap={BOOTSTRAP} --tls")
    with SecuredCluster(folder) as cluster:
        cluster.found(programs)
        for name, flags in TOKENS.items():
            token = admin.output(f"quorumctl token create {name} {flags}")
            (folder / f"{name}.token").touch(0o600)
            (folder / f"{name}.token").write_text(token)
        for words in FIRST_CHANGES:
            admin.output(f"quorumctl {words}")
        interface.fold_catalog(admin)
        for words in LAST_CHANGES:
            admin.output(f"quorumctl {words}")
        answers = {command: json_lines(admin.output(command)) for command in ANSWERS}
        keys = _store_tenant(programs)
        disconnect()
        cluster.kill()
        tokens = [f"{name}.token" for name in TOKENS]
        release.pack("secured", folder, [*DIRECTORIES, "pki", "trust", "config", *tokens])
        cluster.start(programs)
        calls = {command: interface.command_facts(programs, command) for command in CALLS}
        note = {"answers": answers, "calls": calls, "pages": interface.page_facts(), "keys": keys}
    release.write("secured", note)
