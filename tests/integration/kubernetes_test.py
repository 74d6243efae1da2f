"""Runs the manifests of deploy/kubernetes without Kubernetes: the first start, restarts, a rolling
update, lost volumes, new names, and scaling. Scripts, command lines, probes and rights come from
the YAML files (pods.py).

usage: kubernetes_test.py QUORUMD QUORUMCTL
"""

import concurrent.futures
import json
import os
import re
import subprocess
import sys
import tempfile
import time
import unittest
import unittest.mock

import pods

pods.enter_namespaces()

# pylint: disable=wrong-import-position
import grpc

import case_report
import generated_stubs
from local_cluster import wait_until

PROGRAMS = [os.path.abspath(path) for path in sys.argv[1:3]]
DEPLOY = os.path.join(generated_stubs.ROOT, "deploy")
TOPIC = "orders"
# The cluster would wait for a minute before it replaces a disk, or gives replicas to new nodes.
HASTE = ["--replace-after-ms=3000", "--balance-after-ms=2000"]
HEAL_SECONDS = 90


def check_health(address, service):
    """Does the same as a gRPC probe of the kubelet: opens a connection and makes one call."""
    import health_pb2
    import health_pb2_grpc

    with grpc.insecure_channel(address, [("grpc.use_local_subchannel_pool", 1)]) as channel:
        stub = health_pb2_grpc.HealthStub(channel)
        try:
            answer = stub.Check(health_pb2.HealthCheckRequest(service=service), timeout=2)
        except grpc.RpcError as error:
            # A name that the node does not know is a mistake in the manifest.
            assert error.code() != grpc.StatusCode.NOT_FOUND, service
            return False
        return answer.status == health_pb2.HealthCheckResponse.SERVING


class KubernetesTest(unittest.TestCase):
    """The tests are steps in the life of one cluster, and run in the order of their names."""

    @classmethod
    def setUpClass(cls):
        cls.scratch = tempfile.TemporaryDirectory()
        generated_stubs.make(os.path.join(cls.scratch.name, "stubs"))
        cls.manifests = pods.Manifests(os.path.join(DEPLOY, "kubernetes"))
        cls.kubelet = pods.Kubelet(
            cls.scratch.name,
            cls.manifests,
            os.path.join(DEPLOY, "Dockerfile"),
            PROGRAMS,
            check_health,
        )
        cls.kubelet.pod_spec["containers"][0]["args"] += HASTE
        cls.first = {index: cls.kubelet.pod(index) for index in (1, 2, 3)}
        cls.appended = 0

    @classmethod
    def tearDownClass(cls):
        for pod in cls.kubelet.pods.values():
            if pod.process is not None:
                pod.kill()
        cls.kubelet.remove_roots()
        cls.scratch.cleanup()

    def tearDown(self):
        failures = self._outcome.result.failures + self._outcome.result.errors
        if any(test is self for test, _ in failures):
            for pod in self.kubelet.pods.values():
                self.show_log(pod)

    @staticmethod
    def show_log(pod):
        if os.path.exists(pod.log):
            with open(pod.log, encoding="utf-8") as stream:
                print(f"--- {pod.name}:\n" + "".join(stream.readlines()[-15:]))

    def await_all_ready(self):
        for pod in self.kubelet.running():
            pod.await_ready()

    def status(self):
        """The output of `quorumctl status`; None if there is none."""
        output = self.kubelet.running()[0].run("quorumctl", "status", "-o", "json")[1]
        return json.loads(output.splitlines()[0]) if output.startswith("{") else None

    def await_voters(self, nodes):
        """Waits until each partition has three live voters, and until exactly these nodes vote."""
        def whole():
            status = self.status()
            if status is None or status["partitionsShortOfVoters"] or status["partitionsMoving"]:
                return False
            sets = [{voter["nodeId"] for voter in row.get("currentVoters", [])}
                    for row in status["partitions"]]
            return all(len(voters) == 3 for voters in sets) and set().union(*sets) == set(nodes)

        wait_until(f"the nodes {nodes} vote", whole, HEAL_SECONDS, pause=0.3)
        self.await_all_ready()

    def registered(self):
        return {node["nodeId"]: node for node in self.status()["cluster"]["nodes"]}

    def draining(self):
        return sorted(node for node, entry in self.registered().items() if entry.get("draining"))

    def ctl(self, *words):
        return self.first[1].execute("quorumctl", *words)

    def scale_by_script(self, nodes, *environment):
        script = ["bash", os.path.join(DEPLOY, "scale.sh"), self.kubelet.namespace, str(nodes)]
        return self.kubelet.run_script("env", *environment, *script)

    def grow_to_five(self):
        self.kubelet.scale(5)
        self.await_all_ready()
        # This partition would lose its majority if both new pods just stopped.
        self.ctl("quorum", "alter", TOPIC, "--replicas=4,5,3", "--wait")

    def append(self, pod):
        """Appends one record through a pod, as soon as the cluster accepts it."""
        from quorum.v1 import log_pb2, log_pb2_grpc, record_pb2

        request = log_pb2.AppendRequest(
            topic=TOPIC, partition=0, records=[record_pb2.Record(value=b"v%d" % self.appended)]
        )
        with grpc.insecure_channel(f"{pod.address}:7101") as channel:
            answer = log_pb2_grpc.LogServiceStub(channel).Append(request, timeout=30)
        type(self).appended += 1
        self.assertGreaterEqual(answer.base_offset, self.appended - 1)

    def values(self, pod):
        from quorum.v1 import log_pb2, log_pb2_grpc

        request = log_pb2.TailRequest(
            topic=TOPIC, partition=0, earliest=True, max_records=self.appended
        )
        with grpc.insecure_channel(f"{pod.address}:7101") as channel:
            stream = log_pb2_grpc.LogServiceStub(channel).Tail(request, timeout=30)
            return [
                record.value
                for message in stream
                for batch in message.records.batches
                for record in batch.records
            ]

    def test_1_first_start_founds_the_cluster(self):
        printed = self.kubelet.scale(self.kubelet.stateful_set["spec"]["replicas"])
        self.assertEqual([index for index, text in printed.items() if "founds it" in text], [1])
        self.await_voters([1, 2, 3])
        racks = {node: entry["rack"] for node, entry in self.registered().items()}
        self.assertEqual(racks, {1: "zone-1", 2: "zone-2", 3: "zone-3"})

    def test_2_any_pod_takes_an_append_and_a_read(self):
        from quorum.v1 import admin_pb2, admin_pb2_grpc

        first = self.first[1]
        with grpc.insecure_channel(f"{first.address}:7101") as channel:
            admin_pb2_grpc.AdminServiceStub(channel).CreateTopic(
                admin_pb2.CreateTopicRequest(name=TOPIC, partitions=1, replicas=3), timeout=30
            )
        for pod in self.first.values():
            self.append(pod)
        for pod in self.first.values():
            self.assertEqual(self.values(pod), [b"v0", b"v1", b"v2"])

    def test_2_quorumctl_works_inside_of_a_pod(self):
        printed = self.first[1].execute("quorumctl", "cluster", "describe")
        for pod in self.first.values():
            self.assertIn(f"{pod.name}.quorum-peers.{self.kubelet.namespace}.svc:7101", printed)

    def test_2_container_is_confined(self):
        pod = self.first[1]
        places = "/usr /etc /tmp /var/lib/quorum"
        write = f"for place in {places}; do echo > $place/x && echo $place; done"
        printed = pod.execute("sh", "-c", f"({write}) 2>/dev/null; rm -f /var/lib/quorum/x")
        self.assertEqual(printed.split(), ["/var/lib/quorum"])
        if self.kubelet.may_change_user():
            user = self.kubelet.pod_spec["securityContext"]["runAsUser"]
            self.assertEqual(pod.execute("id", "-u").strip(), str(user))

    def test_3_rolling_update_hands_over_and_formats_nothing_again(self):
        for index in sorted(self.first, reverse=True):
            pod = self.first[index]
            old_address = pod.address
            self.assertEqual(pod.delete(), 0)
            # The cluster must serve while one of three pods is away.
            self.append(self.first[index % 3 + 1])
            self.assertRegex(pod.start(), "^already formatted, nothing changed: ")
            self.assertNotEqual(pod.address, old_address)
            pod.await_ready()
            self.append(pod)

    def test_4_hook_waits_while_the_pod_is_needed_for_30_seconds_at_most(self):
        def stoppable():
            get = ("bash", "/etc/quorum/get.sh", "127.0.0.1", "/stoppable")
            return self.first[2].run(*get)[0] == 0

        # A "no" that is left from the last restart would end before the kill is noticed.
        wait_until("pod 2 is not needed", stoppable)
        self.first[3].kill()
        wait_until("pod 2 is needed", lambda: not stoppable())
        began = time.monotonic()
        self.assertEqual(self.first[2].delete(), 0)
        self.assertTrue(29 <= time.monotonic() - began < 50, time.monotonic() - began)
        self.first[2].start()
        self.first[3].start()
        self.await_all_ready()

    def test_4_killed_pod_comes_back(self):
        pod = self.first[2]
        pod.kill()
        self.append(self.first[1])
        pod.start()
        pod.await_ready()
        self.assertEqual(len(self.values(pod)), self.appended)

    def test_5_founder_with_a_blank_volume_waits_for_the_others_and_is_healed(self):
        """After a loss of power, the init container gets no answer from the other pods. It must not
        found a second cluster, although quorum-founding still exists."""
        old = self.registered()[1]["directoryId"]
        for pod in self.first.values():
            pod.kill()
        lost = self.first[1]
        lost.new_volume()
        self.assertIn(b"cannot tell yet", lost.begin_start().stdout.readline())
        self.first[2].start()
        self.assertIn("the cluster exists", lost.finish_start())
        self.first[3].start()
        self.await_voters([1, 2, 3])
        self.assertNotEqual(self.registered()[1]["directoryId"], old)
        # The new volume must have a vote now, or this append would find no majority.
        self.first[2].kill()
        self.append(lost)
        self.first[2].start()
        self.assertEqual(len(self.values(lost)), self.appended)

    def test_5_lost_volume_heals_without_founding(self):
        self.await_voters([1, 2, 3])
        del self.manifests.objects["ConfigMap", "quorum-founding"]
        old = self.registered()[3]["directoryId"]
        pod = self.first[3]
        pod.kill()
        pod.new_volume()
        self.assertRegex(pod.start(), "^formatted: ")
        # A rolling update must wait until the pod has the votes of the lost volume.
        pod.await_ready()
        for row in self.status()["partitions"]:
            self.assertNotIn(old, [voter["directoryId"] for voter in row["currentVoters"]])
        self.await_voters([1, 2, 3])
        self.append(pod)

    def test_6_all_pods_get_other_names(self):
        for pod in self.first.values():
            pod.kill()
        self.kubelet.namespace = "renamed"
        for printed in self.kubelet.scale(3).values():
            self.assertRegex(printed, "^already formatted, nothing changed: ")
        for pod in self.first.values():
            wait_until("the pod listens", lambda pod=pod: pod.run(
                "bash", "/etc/quorum/get.sh", "127.0.0.1", "/livez")[0] == 0)
        began = time.monotonic()
        self.append(self.first[1])
        self.assertLess(time.monotonic() - began, 5)
        self.await_all_ready()

    def test_7_script_scales_up_and_down(self):
        self.first[1].execute("quorumctl", "topic", "create", "spread", "--partitions=6")
        self.assertEqual(self.scale_by_script(2), 2)
        self.assertEqual(self.scale_by_script(5), 0)
        self.await_voters([1, 2, 3, 4, 5])
        self.append(self.kubelet.pods[5])
        self.assertEqual(self.scale_by_script(3), 0)
        self.assertEqual(sorted(self.registered()), [1, 2, 3])
        self.await_voters([1, 2, 3])
        self.assertEqual(len(self.values(self.first[1])), self.appended)

    def test_8_fewer_replicas_without_the_script_stop_no_partition(self):
        self.grow_to_five()
        self.kubelet.scale(3)
        self.append(self.first[1])
        wait_until("each partition has a leader", lambda: all(
            row["state"] != "leaderless" for row in self.status()["partitions"]))
        # The script finishes the work.
        self.assertEqual(self.scale_by_script(3), 0)
        self.await_voters([1, 2, 3])
        self.assertEqual(len(self.values(self.first[2])), self.appended)

    def test_8_hook_waits_for_a_slow_pod_and_cancels_only_its_own_drain(self):
        self.grow_to_five()
        fourth, fifth = self.kubelet.pods[4], self.kubelet.pods[5]
        with concurrent.futures.ThreadPoolExecutor(1) as threads:
            deleted = threads.submit(fourth.delete)
            # The hook of the fifth pod may take so long.
            time.sleep(30)
            self.assertEqual(fifth.delete(), 0)
            self.assertEqual(deleted.result(), 0)
        self.append(self.first[1])
        self.assertEqual(self.draining(), [])
        fourth.start()
        self.ctl("node", "drain", "4")
        self.assertEqual(fourth.delete(), 0)
        self.assertEqual(self.draining(), [4])
        self.assertEqual(self.scale_by_script(3), 0)
        self.await_voters([1, 2, 3])

    def test_8_script_that_cannot_finish_deletes_no_volume(self):
        self.grow_to_five()
        # Node 4 may be drained, but then node 5 may not.
        self.ctl("topic", "create", "wide", "--replicas=4")
        self.assertEqual(self.scale_by_script(3), 1)
        self.assertEqual(self.draining(), [])
        self.ctl("topic", "delete", "wide")

        # The drain of a partition without a majority never ends.
        self.ctl("quorum", "alter", TOPIC, "--replicas=4,5,3", "--wait")
        self.ctl("quorum", "alter", "__metadata", "--replicas=1,2,3", "--wait")
        for index in (4, 5):
            self.kubelet.pods[index].kill()
        self.assertEqual(self.scale_by_script(3, "DRAIN_TIMEOUT=3s"), 1)
        self.kubelet.scale(5)

        kubectl = self.kubelet.kubectl

        def cancel_during_scale(words):
            self.assertNotIn("delete", words)
            answer = kubectl(words)
            if "scale" in words:
                self.ctl("node", "drain", "4", "--cancel")
            return answer

        with unittest.mock.patch.object(self.kubelet, "kubectl", cancel_during_scale):
            self.assertEqual(self.scale_by_script(3), 1)
        self.assertEqual(len(self.kubelet.running()), 3)
        self.assertEqual(self.scale_by_script(3), 0)
        self.await_voters([1, 2, 3])
        self.assertEqual(len(self.values(self.first[1])), self.appended)

    def test_9_grace_period_holds_a_hand_over(self):
        shown = subprocess.run([PROGRAMS[0], "--help"], check=True, stdout=subprocess.PIPE).stdout
        hand_over = re.search(r"--shutdown-timeout-ms \(int64, default (\d+)\)", shown.decode())
        grace = self.kubelet.pod_spec["terminationGracePeriodSeconds"]
        self.assertGreaterEqual(grace, 2 * int(hand_over.group(1)) / 1000)


if __name__ == "__main__":
    case_report.main()
