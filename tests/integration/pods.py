"""Runs the pods of deploy/kubernetes as processes on this machine, because a test cannot have a
real Kubernetes cluster.

Everything about a pod comes from the YAML files: its init container, command line, environment,
volumes, probes, user, and the time that it may take to stop. A container is a process with a
network of its own, a read-only root folder made of this machine's /usr, and the rights that the
security context leaves it. A pod keeps its name, but gets a new address at each start.

The scheduler, admission, network policies and storage classes are not emulated.

`enter_namespaces` moves the test into namespaces of its own, so that no process, mount or network
outlives it.
"""

import concurrent.futures
import glob
import os
import re
import shutil
import socket
import subprocess
import sys
import tempfile
import threading

import yaml

from local_cluster import WAIT_SECONDS, wait_until

SUBNET = "10.99.0"
# The longest time of a program in a container. Some of them wait until replicas have moved.
EXEC_SECONDS = 90
# Passes its arguments to Kubelet.run_script, and ends as the answer says.
KUBECTL = """#!/bin/bash
echo "$*" >&"$KUBELET_FD"
IFS= read -r -d '' -u "$KUBELET_FD" answer || exit 1
printf %s "${answer#* }"
exit "${answer%% *}"
"""


def enter_namespaces():
    """Starts this program again in namespaces of its own, unless it is there already. Its child
    processes end with it."""
    if os.environ.get("QUORUM_PODS") == "1":
        return
    command = ["unshare", "--mount", "--net", "--pid", "--fork", "--mount-proc", "--kill-child"]
    if os.geteuid() != 0:
        command += ["--user", "--map-root-user"]
    environment = dict(os.environ, QUORUM_PODS="1")
    os.execvpe("unshare", command + [sys.executable, "-B"] + sys.argv, environment)


def run(*words, **settings):
    return subprocess.run(words, check=True, **settings)


class Manifests:
    """The YAML documents of a folder, by kind and name."""

    def __init__(self, folder):
        self.objects = {}
        for path in sorted(glob.glob(os.path.join(folder, "*.yaml"))):
            with open(path, encoding="utf-8") as stream:
                for document in yaml.safe_load_all(stream):
                    self.objects[document["kind"], document["metadata"]["name"]] = document

    def get(self, kind, name):
        return self.objects.get((kind, name))


def entry_point(dockerfile):
    """The words of ENTRYPOINT."""
    with open(dockerfile, encoding="utf-8") as stream:
        words = re.search(r"^ENTRYPOINT (\[.*\])$", stream.read(), re.MULTILINE).group(1)
    return yaml.safe_load(words)


class Pod:
    """A pod has a container, which may run or not, and a volume, which outlives its container."""

    def __init__(self, kubelet, index):
        self.kubelet = kubelet
        self.index = index
        self.name = f"{kubelet.stateful_set['metadata']['name']}-{index}"
        self.folder = os.path.join(kubelet.folder, self.name)
        self.volume = os.path.join(self.folder, "volume")
        self.log = os.path.join(self.folder, "log")
        self.address = None
        self.process = None
        self._init = None
        self._pause = None
        self._veth = None
        self._root = None
        os.makedirs(self.folder)
        self.new_volume()

    def new_volume(self):
        """Makes a blank volume. Like a real one, it has a folder lost+found, and belongs to the
        group of the pod."""
        shutil.rmtree(self.volume, ignore_errors=True)
        os.makedirs(os.path.join(self.volume, "lost+found"), mode=0o700)
        self.kubelet.own(self.volume)

    # --- the values of the specification ---

    def environment(self, container):
        values = {"PATH": "/usr/local/bin:/usr/bin:/bin", "HOSTNAME": self.name}
        fields = {
            "metadata.name": self.name,
            "metadata.namespace": self.kubelet.namespace,
            "metadata.labels['apps.kubernetes.io/pod-index']": str(self.index),
            "metadata.labels['topology.kubernetes.io/zone']": f"zone-{(self.index - 1) % 3 + 1}",
        }
        for entry in container.get("env", []):
            if "value" in entry:
                values[entry["name"]] = entry["value"]
                continue
            source = entry["valueFrom"]
            if "fieldRef" in source:
                values[entry["name"]] = fields[source["fieldRef"]["fieldPath"]]
            else:
                key = source["configMapKeyRef"]
                config = self.kubelet.manifests.get("ConfigMap", key["name"])
                values[entry["name"]] = config["data"][key["key"]]
        return values

    def words(self, container):
        """The command line. Each $(NAME) is replaced, as the kubelet does it."""
        environment = self.environment(container)
        command = container.get("command", self.kubelet.entry_point)
        return [
            re.sub(r"\$\((\w+)\)", lambda match: environment[match.group(1)], word)
            for word in command + container.get("args", [])
        ]

    # --- start and stop ---

    def start(self):
        """Runs the init container, then starts the container. Returns the output of the former."""
        self.begin_start()
        return self.finish_start()

    def begin_start(self):
        """Starts the init container, and returns it without waiting for its end."""
        assert self.process is None
        self._join_network()
        (container,) = self.kubelet.pod_spec["initContainers"]
        self._init = self._spawn(container, subprocess.PIPE)
        return self._init

    def finish_start(self):
        printed = self._init.communicate(timeout=WAIT_SECONDS)[0].decode()
        if self._init.returncode != 0:
            raise AssertionError(f"init container ended with {self._init.returncode}: {printed}")
        with open(self.log, "ab") as log:
            self.process = self._spawn(self.kubelet.pod_spec["containers"][0], log)
        return printed

    def delete(self):
        """Runs the preStop hook and sends SIGTERM. After the grace period, sends SIGKILL. Returns
        the exit code."""
        hook = self.kubelet.pod_spec["containers"][0]["lifecycle"]["preStop"]["exec"]["command"]
        self.execute(*hook)
        self.process.terminate()
        try:
            code = self.process.wait(self.kubelet.pod_spec["terminationGracePeriodSeconds"])
        except subprocess.TimeoutExpired:
            self.process.kill()
            code = self.process.wait()
        self._leave_network()
        self.process = None
        return code

    def kill(self):
        self.process.kill()
        self.process.wait()
        self._leave_network()
        self.process = None

    def await_exit(self):
        """Waits for a container that ends by itself, and returns its exit code."""
        code = self.process.wait(WAIT_SECONDS)
        self._leave_network()
        self.process = None
        return code

    def run(self, *words):
        """Runs a program in the container, as `kubectl exec` does. Returns its exit code and its
        output."""
        container = self.kubelet.pod_spec["containers"][0]
        done = subprocess.run(
            self._inside(container, self._root) + list(words), stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT, check=False, env=self.environment(container),
            timeout=EXEC_SECONDS,
        )
        return done.returncode, done.stdout.decode()

    def execute(self, *words):
        """Like `run`, for a program that must succeed. Returns its output."""
        code, output = self.run(*words)
        assert code == 0, output
        return output

    def probe(self, kind):
        """Runs the probe of this kind, and returns whether it succeeds."""
        grpc_probe = self.kubelet.pod_spec["containers"][0][kind]["grpc"]
        return self.kubelet.check(f"{self.address}:{grpc_probe['port']}", grpc_probe["service"])

    def await_ready(self):
        def ready():
            if self.process.poll() is not None:
                raise AssertionError(f"{self.name} ended with {self.process.returncode}")
            return all(self.probe(kind) for kind in ("startupProbe", "livenessProbe")) and (
                self.probe("readinessProbe")
            )

        wait_until(f"{self.name} is ready", ready)

    # --- network and root ---

    def _join_network(self):
        self.address = self.kubelet.new_address()
        self._pause = subprocess.Popen(["unshare", "--net", "cat"], stdin=subprocess.PIPE)
        pid = self._pause.pid
        own = os.readlink("/proc/self/ns/net")
        wait_until("the pod has a network", lambda: os.readlink(f"/proc/{pid}/ns/net") != own)
        self._veth = "pod" + self.address.rsplit(".", 1)[1]
        run("ip", "link", "add", self._veth, "type", "veth", "peer", "eth0", "netns", str(pid))
        run("ip", "link", "set", self._veth, "master", "pods", "up")
        inside = ["nsenter", f"--net=/proc/{pid}/ns/net", "ip"]
        run(*inside, "address", "add", f"{self.address}/24", "dev", "eth0")
        run(*inside, "link", "set", "eth0", "up")
        run(*inside, "link", "set", "lo", "up")
        self.kubelet.write_hosts()

    def _leave_network(self):
        self._pause.kill()
        self._pause.wait()
        # The kernel may have removed the link already, together with the network of the last
        # process.
        subprocess.run(["ip", "link", "delete", self._veth], stderr=subprocess.DEVNULL, check=False)
        self.address = None
        self.kubelet.write_hosts()

    def _inside(self, container, root):
        """The beginning of a command line that starts a program inside the container."""
        words = ["nsenter", f"--net=/proc/{self._pause.pid}/ns/net", "/usr/sbin/chroot", root]
        return words + self.kubelet.confined(container)

    def _spawn(self, container, output):
        self._root = self.kubelet.make_root(self, container)
        return subprocess.Popen(
            self._inside(container, self._root) + self.words(container),
            env=self.environment(container),
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=subprocess.STDOUT,
        )


class Kubelet:
    """Runs the pods of the StatefulSet. Their image has `programs` in /usr/local/bin."""

    def __init__(self, folder, manifests, dockerfile, programs, check):
        self.folder = folder
        self.manifests = manifests
        self.check = check
        self.entry_point = entry_point(dockerfile)
        self.programs = programs
        self.stateful_set = manifests.get("StatefulSet", "quorum")
        self.pod_spec = self.stateful_set["spec"]["template"]["spec"]
        self.namespace = "quorum-test"
        self._hosts_lock = threading.Lock()
        self.hosts = os.path.join(folder, "hosts")
        self._next_address = 10
        self._roots = 0
        self.pods = {}
        run("ip", "link", "set", "lo", "up")
        run("ip", "link", "add", "pods", "type", "bridge")
        run("ip", "address", "add", f"{SUBNET}.1/24", "dev", "pods")
        run("ip", "link", "set", "pods", "up")
        self.write_hosts()

    def pod(self, index):
        """The pod with this index, which may not run. It has a blank volume at first."""
        if index not in self.pods:
            self.pods[index] = Pod(self, index)
        return self.pods[index]

    def running(self):
        return [pod for pod in self.pods.values() if pod.process is not None]

    def scale(self, replicas):
        """Sets `replicas`: starts all pods that are missing, and deletes all that are too many, at
        the same time. Returns the output of each init container, by the index of its pod."""
        assert self.stateful_set["spec"]["podManagementPolicy"] == "Parallel"
        first = self.stateful_set["spec"]["ordinals"]["start"]
        wanted = [self.pod(index) for index in range(first, first + replicas)]
        surplus = [pod for pod in self.running() if pod not in wanted]
        with concurrent.futures.ThreadPoolExecutor(len(surplus) + 1) as threads:
            assert not any(threads.map(Pod.delete, surplus))
        missing = [pod for pod in wanted if pod.process is None]
        for pod in missing:
            pod.begin_start()
        # The init container of the first pod may wait for the containers of the others.
        return {pod.index: pod.finish_start() for pod in reversed(missing)}

    def kubectl(self, words):
        """Does what kubectl would do, for the commands of deploy/scale.sh. Returns the exit code
        and the output."""
        assert words[:2] == ["-n", self.namespace], words
        verb, *rest = words[2:]
        by_name = {pod.name: pod for pod in self.pods.values()}
        name = self.stateful_set["metadata"]["name"]
        if verb == "exec":
            assert rest[1:4] == ["-c", self.pod_spec["containers"][0]["name"], "--"], words
            return by_name[rest[0]].run(*rest[4:])
        if verb == "scale":
            assert rest[0] == f"statefulset/{name}", words
            self.scale(int(rest[1].removeprefix("--replicas=")))
        elif verb == "delete":
            claim = self.stateful_set["spec"]["volumeClaimTemplates"][0]["metadata"]["name"]
            assert rest[0] == "persistentvolumeclaim" and rest[1].startswith(f"{claim}-"), words
            pod = by_name[rest[1].removeprefix(f"{claim}-")]
            assert pod.process is None, words
            pod.new_volume()
        else:
            assert words[2:] == ["rollout", "status", f"statefulset/{name}"], words
            for pod in self.running():
                pod.await_ready()
        return 0, ""

    def run_script(self, *words):
        """Runs a script of an operator, whose `kubectl` leads to this object. Returns its exit
        code."""
        folder = tempfile.mkdtemp(dir=self.folder)
        with open(os.path.join(folder, "kubectl"), "w", encoding="utf-8") as stream:
            stream.write(KUBECTL)
        os.chmod(os.path.join(folder, "kubectl"), 0o755)
        ours, theirs = socket.socketpair()
        path = f"{folder}:{os.environ['PATH']}"
        with theirs:
            script = subprocess.Popen(
                words, pass_fds=[theirs.fileno()],
                env=dict(os.environ, PATH=path, KUBELET_FD=str(theirs.fileno())),
            )
        with ours, ours.makefile("r") as requests:
            for request in requests:
                code, output = self.kubectl(request.split())
                ours.sendall(f"{code} {output}\0".encode())
        return script.wait()

    def new_address(self):
        self._next_address += 1
        return f"{SUBNET}.{self._next_address}"

    def write_hosts(self):
        """Writes the names that the headless service gives to the pods. The service also names pods
        that are not ready."""
        service = self.stateful_set["spec"]["serviceName"]
        assert self.manifests.get("Service", service)["spec"]["publishNotReadyAddresses"]
        domain = f"{service}.{self.namespace}.svc"
        # Do not replace the file, because the containers have mounted it.
        with self._hosts_lock, open(self.hosts, "w", encoding="utf-8") as stream:
            stream.write("127.0.0.1 localhost\n")
            for name, address in [(pod.name, pod.address) for pod in self.pods.values()]:
                if address is not None:
                    stream.write(f"{address} {name}.{domain}\n{address} {domain}\n")

    def own(self, volume):
        """Sets the group and the mode of a volume, as the kubelet does for fsGroup."""
        group = self.pod_spec["securityContext"]["fsGroup"]
        if self.may_change_user():
            os.chown(volume, 0, group)
        os.chmod(volume, 0o2775)

    @staticmethod
    def may_change_user():
        """Returns false in a user namespace that has only one user."""
        with open("/proc/self/uid_map", encoding="utf-8") as stream:
            return int(stream.read().split()[2]) > 1

    def confined(self, container):
        """The beginning of a command line that leaves only the rights of the security contexts."""
        security = container["securityContext"]
        assert security["capabilities"]["drop"] == ["ALL"] and not security[
            "allowPrivilegeEscalation"
        ]
        words = ["/usr/bin/setpriv", "--no-new-privs", "--bounding-set=-all", "--inh-caps=-all"]
        context = self.pod_spec["securityContext"]
        assert context["runAsNonRoot"]
        if self.may_change_user():
            words += [f"--reuid={context['runAsUser']}", f"--regid={context['runAsGroup']}"]
            words += [f"--groups={context['fsGroup']}"]
        return words + ["--"]

    def make_root(self, pod, container):
        """Makes the root folder of a container from this machine's /usr and the volumes of the
        pod."""
        self._roots += 1
        root = os.path.join(self.folder, f"root-{self._roots}")
        os.makedirs(root)
        run("mount", "-t", "tmpfs", "tmpfs", root)
        for name in ("bin", "sbin", "lib", "lib64"):
            os.symlink(f"usr/{name}", os.path.join(root, name))
        for name in ("usr", "proc", "dev", "tmp", "etc"):
            os.makedirs(os.path.join(root, name))
        for source in ("/usr", "/proc", "/dev"):
            self._bind(source, root + source)
        run("mount", "-t", "tmpfs", "tmpfs", root + "/usr/local/bin")
        for program in self.programs:
            shutil.copy(program, root + "/usr/local/bin/")
        with open(root + "/etc/nsswitch.conf", "w", encoding="utf-8") as stream:
            stream.write("hosts: files\n")
        with open(root + "/etc/host.conf", "w", encoding="utf-8") as stream:
            stream.write("multi on\n")
        with open(root + "/etc/hosts", "w", encoding="utf-8"):
            pass
        self._bind(self.hosts, root + "/etc/hosts")
        for mount in container["volumeMounts"]:
            os.makedirs(root + mount["mountPath"])
            self._bind(self._volume(pod, mount["name"]), root + mount["mountPath"])
        if container["securityContext"]["readOnlyRootFilesystem"]:
            for place in ("", "/usr", "/usr/local/bin"):
                run("mount", "-o", "remount,bind,ro", root + place)
        return root

    def remove_roots(self):
        """Unmounts all root folders. All containers must have ended."""
        for number in range(1, self._roots + 1):
            run("umount", "-l", os.path.join(self.folder, f"root-{number}"))

    @staticmethod
    def _bind(source, target):
        # --rbind includes the mounts below the source. Without them, the kernel refuses the mount
        # in a user namespace, because it would show files that they hide.
        run("mount", "--rbind", source, target)

    def _volume(self, pod, name):
        """The folder behind a volume of the pod."""
        claims = self.stateful_set["spec"]["volumeClaimTemplates"]
        if name in [claim["metadata"]["name"] for claim in claims]:
            return pod.volume
        volume = next(entry for entry in self.pod_spec["volumes"] if entry["name"] == name)
        config = self.manifests.get("ConfigMap", volume["configMap"]["name"])
        assert config is not None or volume["configMap"].get("optional"), name
        folder = os.path.join(pod.folder, f"config-{self._roots}-{name}")
        os.makedirs(folder)
        for key, text in (config or {"data": {}})["data"].items():
            with open(os.path.join(folder, key), "w", encoding="utf-8") as stream:
                stream.write(text)
        return folder
