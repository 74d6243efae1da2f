"""One DNS name stands for all nodes, and one of its addresses leads to a node that cannot serve.

Each driver gets a hosts file of its own, which needs a mount namespace.
"""

import contextlib
import pathlib
import shutil
import subprocess

import tcp_proxy
from group import Group
from local_cluster import free_port
from network import DEFAULT_NODES, Cluster, TlsCluster
from scene import Scene, case

# The certificates of the nodes have this name.
NAME = "quorum"
# Resolvers sort addresses by their common prefix with 127.0.0.1, so node 3 comes first.
HOSTS = {3: "127.0.0.2", 1: "127.0.0.8", 2: "127.0.0.9"}
# Java and Python shuffle the addresses, so only a third of their clients begin with node 3.
CLIENTS_MAX = 50
_WITH_HOSTS = ["unshare", "--map-root-user", "--mount", "sh", "-c",
               'mount --bind "$0" /etc/hosts && no_proxy="*" exec "$@"']


def _silent(cluster: Cluster) -> None:
    cluster.freeze(3)


def _empty(cluster: Cluster) -> None:
    """Node 3 has a new volume and a new address, and finds no peer."""
    cluster.kill(3)
    shutil.rmtree(f"{cluster.folder}/data3")
    subprocess.run([*cluster._words("format", 3), "--join"], check=True, stdout=subprocess.DEVNULL)
    cluster.addresses[3] = f"127.0.0.1:{free_port()}"
    if isinstance(cluster, TlsCluster):
        cluster.peer_addresses[3] = f"127.0.0.1:{free_port()}"
    cluster.node_flags[3] = [f"--bootstrap=127.0.0.1:{free_port()}"]
    cluster.start_node(3)
    cluster.silent.add(3)
    cluster.await_page(3, "livez")


def _restarted_and_cut(cluster: Cluster) -> None:
    cluster.kill(3)
    cluster.start_node(3)
    cluster.cut_node(3)
    cluster.await_page(3, "livez")


def _pass_bad_pod(scene: Scene, group: Group, pod: tcp_proxy.Proxy, name: str) -> None:
    """Starts clients until one has connected to the bad pod. Each of them must be served."""
    before = len(pod.connections)
    for number in range(CLIENTS_MAX):
        driver = group.start("kv", name)
        scene.assertEqual(driver.ask(f"put {name} {number}"), "done ok\n", driver.title)
        scene.assertRegex(driver.ask(f"get {name}"), f"^done ok {number} ", driver.title)
        driver.leave()
        if pod.connections[before:]:
            return
    scene.fail(f"{driver.title} has never tried the bad address")


def _check(scene: Scene, cluster: Cluster, *faults) -> None:
    hosts, port = pathlib.Path(cluster.folder, "hosts"), free_port()
    hosts.write_text("127.0.0.1 localhost\n" + "".join(f"{at} {NAME}\n" for at in HOSTS.values()))
    prefix = [*_WITH_HOSTS, str(hosts)]
    scene.programs = {language: prefix + words for language, words in scene.programs.items()}
    groups = {one: scene.group(1, {"cleanup.policy": "compact"}, cluster, language=one)
              for one in scene.programs}
    flags = [f"--tls-dir={cluster.driver_dir}"] if isinstance(cluster, TlsCluster) else []
    with contextlib.ExitStack() as stack:
        pods = {node: stack.enter_context(contextlib.closing(tcp_proxy.Proxy(
            lambda _, node=node: cluster.addresses[node], port, at))) for node, at in HOSTS.items()}
        for fault in faults:
            fault(cluster)
            for language, group in groups.items():
                group.nodes = f"{NAME}:{port}"
                # This waits for a leader among the good nodes.
                group.put(0, {b"key": b"value"})
                _pass_bad_pod(scene, group, pods[3], fault.__name__)
                if language == "cpp":
                    subprocess.run([*prefix, cluster.quorumctl, "get", group.topic, "key", *flags,
                                    f"--bootstrap={group.nodes}"], check=True, capture_output=True)


@case(together=True, only_by_name=True)
def one_name(scene: Scene) -> None:
    _check(scene, scene.cluster(relayed=True, timeouts=DEFAULT_NODES),
           _silent, _restarted_and_cut, _empty)


@case(together=True, only_by_name=True)
def one_name_with_tls(scene: Scene) -> None:
    _check(scene, scene.cluster(tls=True, timeouts=DEFAULT_NODES), _silent, _empty)
