"""Headless Chromium watches a secured cluster through `quorumctl console`, while faults happen.

usage: console_test.py QUORUMD QUORUMCTL

The cases share one cluster and one page, and run in the order of their numbers.
"""

import contextlib
import json
import re
import signal
import subprocess
import threading
from collections.abc import Iterator
from pathlib import Path
from urllib.parse import urlsplit

import case_report
from browser import Browser
from console_case import MARKUP, PATIENT, ConsoleCase, get
from gate_support import call
from local_cluster import WAIT_SECONDS, free_port, preloading, wait_until
from quorumctl_case import QUORUMD
from secure_cluster import DAY, SecureCluster
from stub_member import StubMember
from tls_support import copy_files


class RackedCluster(SecureCluster):
    """While `slow_file` holds a number, each fsync of node 2 takes that many milliseconds."""

    def __init__(self, folder: Path) -> None:
        super().__init__(QUORUMD, str(folder), flags=["--shards=1"])
        library = folder / "slow.so"
        subprocess.run(["g++", "-shared", "-fPIC", "-o", library,
                        Path(__file__).parents[1] / "harness/stuck_sync.cc"], check=True)
        self.slow_file = folder / "slow"
        self.variables[2] = preloading(library, QUORUM_TEST_STUCK=self.slow_file)

    def serve_flags(self, node: int) -> list[str]:
        return [f"--rack=zone-{node}", *super().serve_flags(node)]


class ConsoleTest(ConsoleCase):
    cluster: RackedCluster
    console: subprocess.Popen[str]
    url: str
    patient_url: str

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        cls.cluster = cls.enterClassContext(RackedCluster(cls.folder))
        cls.cluster.start()
        cls.environment["QUORUM_BOOTSTRAP"] = ",".join(cls.cluster.addresses.values())
        cls.environment["QUORUM_TLS_DIR"] = cls.cluster.admin_dir
        cls.cluster.create_topic("orders", 4)
        cls.cluster.create_topic("single", 3, replicas=1)
        for node in cls.cluster.addresses:
            cls.insist(f"quorum alter single:{node - 1} --nodes={node} --wait")
        cls.console, cls.url = cls.start_console(f"--tls-dir={cls.cluster.admin_dir}")
        # The cases without the page ask only once, so their console must not give up early.
        cls.patient_url = cls.start_console(PATIENT)[1]
        cls.page = cls.enterClassContext(Browser(cls.folder / "browser"))
        cls.page.open(cls.url)

    @contextlib.contextmanager
    def calls_held(self) -> Iterator[None]:
        """No call of the page is under way inside the block."""
        self.page.run("""new Promise((done) => {
            const [real, held] = [fetch, new Set()];
            const gate = new Promise((open) => { window.release = () => open(fetch = real); });
            fetch = (url, options) => {
              if (held.add(url.split('?')[0].replace('records', 'partition')).size === 3) done();
              return gate.then(() => real(url, { ...options, signal: null }));
            } })""")
        try:
            yield
        finally:
            self.page.run("release()")

    @contextlib.contextmanager
    def load(self) -> Iterator[None]:
        stop = threading.Event()

        def write() -> None:
            with self.cluster.channel(1) as channel:
                while not stop.wait(0.05):
                    call(channel, "Append", topic="orders", partition=3, records=[{"value": b"v"}])

        writer = threading.Thread(target=write)
        writer.start()
        try:
            yield
        finally:
            stop.set()
            writer.join()

    def test_01_only_its_own_page_gets_answers(self) -> None:
        own = self.patient_url
        origin, port = re.fullmatch(r"(http://127\.0\.0\.1:(\d+))/[0-9a-f]{32}/", own).groups()
        listening = re.findall(rf" (\w+):{int(port):04X} \w+:0000 0A ",
                               Path("/proc/net/tcp").read_text())
        self.assertEqual(listening, ["0100007F"])
        state = own + "state"
        for status, url, headers in [
            (200, state, {"Origin": origin}),
            (200, state, {"Host": "localhost:1"}),
            (403, origin + "/", {}),
            (403, origin + "/state", {}),
            (403, f"{origin}/{'0' * 32}/state", {}),
            (403, state, {"Host": f"site.example:{port}"}),
            (403, state, {"Host": f"localhost.example:{port}"}),
            (403, state, {"Origin": "http://site.example"}),
            (403, state, {"Origin": "null"}),
            (404, own + "../BUILD.bazel", {}),
            *((405, state, {"method": method}) for method in ("POST", "DELETE", "OPTIONS")),
        ]:
            with self.subTest(url=url, headers=headers):
                got, answered, body = get(url, **headers)
                self.assertEqual((got, "clusterId" in body), (status, status == 200))
                self.assertRegex(answered["Content-Security-Policy"],
                                 "^default-src 'none'.*require-trusted-types-for 'script'")
                self.assertIsNone(answered["Access-Control-Allow-Origin"])
        self.refuses(f"console --port={port}", 1, "Address already in use")
        self.refuses("console --port=65536", 2, "--port")

    def test_02_wrong_questions_get_errors(self) -> None:
        for question, reason in [
            ("partition", "TOPIC:PARTITION"),
            ("partition?partition=orders:4", "UNKNOWN_TOPIC_OR_PARTITION"),
            ("partition?partition=gone:0", "UNKNOWN_TOPIC_OR_PARTITION"),
            ("partition?partition=%FF:0", ""),
            ("records?partition=orders:0&start=0&end=101", "short range"),
            ("records?partition=orders:0&start=-9223372036854775808&end=1", "short range"),
            ("keys?topic=orders&tenant=%25", "base64"),
            ("keys?topic=gone&tenant=YQ==", "UNKNOWN_TOPIC_OR_PARTITION"),
            ("owners?topic=gone", "UNKNOWN_TOPIC_OR_PARTITION"),
        ]:
            with self.subTest(question):
                self.assertIn(reason, json.loads(get(self.patient_url + question)[2])["error"])

    def test_03_it_has_the_rights_of_its_user(self) -> None:
        viewer = f"--tls-dir={self.cluster.authority.issue('viewer')}"
        self.refuses(f"console {viewer}", 7, "observe")
        self.ctl("access grant cn:viewer observe")
        wait_until("all nodes know the grant", lambda: all(
            self.ctl(f"status {viewer} --direct --bootstrap={address}", None).returncode != 7
            for address in self.cluster.addresses.values()))
        port = free_port()
        console, line = self.start_console(f"{viewer} {PATIENT} --port={port} -o json")
        url = json.loads(line)["url"]
        self.assertEqual(urlsplit(url).port, port)
        self.assertNotEqual(urlsplit(url).path, urlsplit(self.url).path)
        self.assertIn(f'"connection":" {viewer}"', get(url + "state")[2])
        self.assertIn('"currentVoters"', get(url + "partition?partition=orders:0")[2])
        records = json.loads(get(url + "records?partition=orders:0&start=0&end=1")[2])
        self.assertTrue(records["denied"])
        self.addCleanup(self.page.open, self.url)
        self.page.open(url)
        self.see("#records", "ACCESS_DENIED")
        # Each denial is a line in the audit log.
        polls = self.count_requests("partition")
        wait_until("more polls", lambda: self.count_requests("partition") > polls + 1, pause=0.2)
        self.assertEqual(self.count_requests("records"), 1)
        console.terminate()
        self.assertEqual(console.wait(WAIT_SECONDS), -signal.SIGTERM)

    def test_04_a_sound_cluster(self) -> None:
        self.see("#age", "^Live")
        self.see("#legend", "^8 healthy 3 topics$")
        for node, address in self.cluster.addresses.items():
            self.see(f"[data-node='{node}']", rf"ready rack zone-{node} · {address} .* free of .* "
                     r"Peers all reachable Certificate 29 days left")
        self.see("#partition",
                 r"^orders:0 healthy Log start 0 High watermark \d+ Epoch \d+ "
                 r"Log size \d+ B Snapshot none")
        self.see("#sizes tbody", r"\borders 4 [\d.]+ (Ki)?B")
        self.see_problem("partitions", "replication factor below 3: single")
        self.see("#partition tbody", r"^(\d (leader|voter) healthy \d+ 0 (–|[\d.]+ m?s) ?){3}$")
        loaded = self.page.run("performance.getEntriesByType('resource').map((e) => e.name)")
        self.assertEqual([name for name in loaded if not name.startswith(self.url)], [])
        colours = set()
        for scheme in ("dark", "light"):
            self.page.prefer(scheme)
            wait_until(scheme, lambda s=scheme: self.page.run(
                f"getComputedStyle(document.body).colorScheme == '{s}'"))
            colours.add(self.page.run("getComputedStyle(document.body).color"))
        self.assertEqual(len(colours), 2)

    def test_05_records_are_text(self) -> None:
        records = [
            {"key": MARKUP.encode(), "value": MARKUP.encode(),
             "headers": [{"name": MARKUP, "value": b"\xff"}]},
            {"value": b"\x00\xfe"},
            {"value": "a\u202eb\n".encode()},
            {"key": b"gone"},
            {"value": b""},
            {"value": ("a" + "é" * 5000).encode()},
        ]
        with self.cluster.channel(1) as channel:
            appended = call(channel, "Append", topic="orders", partition=0, records=records)
        self.assertEqual(appended.code, "OK")
        shown = ["a" + "é" * 149 + "… 9.77 KiB in all", "empty", "gone", "tombstone",
                 r"a\u{202e}b\n", "hex 00 fe", MARKUP, MARKUP, f"{MARKUP}: hex ff"]
        self.see("#records code, main img", "^" + re.escape("\n".join(shown)) + "$")
        # A snapshot replaces these records.
        self.ctl("topic alter orders --config=cleanup.policy=snapshot")
        end = self.json("append orders:0 last")["baseOffset"]
        (self.folder / "image").write_text("state")
        self.insist(f"snapshot upload orders:0 --from=image --before={end} --producer=p")
        self.see("#partition", f" Snapshot uploaded below {end}, 5 B ")
        self.see("#records code", "^last$")

    def test_05_records_of_a_topic_that_is_replaced_between_two_polls(self) -> None:
        self.addCleanup(self.choose, "orders:0")
        self.insist("topic create tmp --replicas=1")
        self.addCleanup(self.insist, "topic delete tmp")
        offset = self.json("append tmp:0 old")["baseOffset"]
        self.choose("tmp:0")
        self.see("#records code", "^old$")
        with self.calls_held():
            self.insist("topic delete tmp")
            self.insist("topic create tmp --replicas=1")
            self.assertEqual(self.json("append tmp:0 new")["baseOffset"], offset)
        self.see("#records code", "^new$")

    def test_06_a_late_answer_is_not_live(self) -> None:
        with self.calls_held():
            # The clock stands, so that the state does not become stale.
            self.page.run("window.now = Date.now; { const at = now() + 3000; Date.now = () => at }")
            self.addCleanup(self.page.run, "Date.now = now")
            self.see("#age", "^Waiting")
        self.see("#age", "^Live")

    def test_06_a_partition_is_searched(self) -> None:
        self.see("#legend", " 3 topics$")
        self.page.run("document.querySelector('#filter').focus()")
        self.page.press(*"single:2")
        self.assertEqual(self.page.text("#partition h2"), "single:2")
        self.see("#legend", "^3 healthy Press Enter to go to single:2$")
        self.photograph("_found")
        self.page.press("0")
        self.see("#legend", "^This topic has the partitions 0 to 2")
        self.assertEqual(self.page.text("#partition, #records, #owners").strip(), "")
        self.photograph("_missed")
        for words, found in (("single: 1", "single:1"), ("Orders :3", "orders:3")):
            self.page.run("document.querySelector('#filter').select()")
            self.page.press(*words)
            self.assertEqual(self.page.text("#partition h2"), found)
        with self.narrow_window(400):
            self.page.run("document.querySelector('#legend').scrollIntoView({ block: 'end' })")
            self.assertFalse(self.is_in_view("#partition h2"))
            self.photograph("_hint")
            self.page.press("Enter")
            self.assertTrue(self.is_in_view("#partition h2"))
        self.page.run("document.querySelector('#filter').select()")
        self.page.press(*"sin:0")
        self.see("#legend", "^No topic has this name")
        self.assertEqual(self.page.text("#sizes"), "")
        self.page.run("document.querySelector('#filter').value = ''")
        self.choose("orders:0")

    def test_06_in_a_narrow_window_a_click_shows_the_partition(self) -> None:
        self.see("#legend", " 3 topics$")
        with self.narrow_window():
            self.page.run("document.querySelector('#map').scrollIntoView({ block: 'end' })")
            self.assertFalse(self.is_in_view("#partition h2"))
            self.page.click(*self.page.run("""{
                const { x, y } = document.querySelector('#map .cursor').getBoundingClientRect();
                [x + 2, y + 2] }"""))
            self.assertTrue(self.is_in_view("#partition h2"))
        self.see("#partition tbody", "voter")
        self.assert_nothing_overflows("#partition")

    def test_06_the_columns_of_the_replicas_line_up(self) -> None:
        self.see("#partition tbody", "voter")
        for width, has_head in ((1280, True), (360, False)):
            with self.subTest(width), self.narrow_window(width):
                self.page.run("document.querySelector('#partition').scrollIntoView()")
                edges = self.page.run("""[...document.querySelectorAll('#partition tbody tr')].map(
                    (row) => [...row.cells].map((cell) => cell.getBoundingClientRect().left))""")
                self.assertEqual(edges, [edges[0]] * 3)
                self.assertEqual(self.page.run(
                    "document.querySelector('#partition thead').checkVisibility()"), has_head)

    def test_06_the_keyboard(self) -> None:
        self.page.run("document.querySelector('#filter').focus()")
        self.page.press("Tab")
        for key, partition in [("ArrowRight", "orders:1"), ("PageDown", "single:0"),
                               ("End", "__metadata:0"), ("PageUp", "single:0"),
                               ("ArrowLeft", "orders:3"), ("Home", "orders:0")]:
            self.page.press(key)
            self.assertEqual(self.page.text("#partition h2"), partition)
        self.assertRegex(self.page.text("#spoken"), "^orders:0 · ")
        self.page.run("document.querySelector('#filter').focus()")
        self.page.press(*"sin")
        self.see("#legend", "^3 healthy 1 topic$")
        self.page.run("document.querySelector('#filter').value = ''")
        self.page.run("document.querySelector('#colouring :checked').focus()")
        self.page.press("ArrowRight")
        self.see("#legend", r"^\d on node 1 \d on node 2 \d on node 3 ")
        self.page.press("ArrowRight")

    def test_07_owners(self) -> None:
        self.see("#owners", "No member leads this topic. Its consumers are under")
        member = StubMember(lambda: self.cluster.channel(1), "orders", MARKUP, rejoin_after=1,
                            name="billing", address="worker:80")
        self.addCleanup(member.close)
        self.see("#owners", f"^Owners of orders billing .* {re.escape(MARKUP)} worker:80 0–3 ")

    def test_07_a_gone_position(self) -> None:
        self.see("#groups", "No topic that you may read holds a position")
        self.insist("topic create mails --partitions=2")
        self.insist("consume mails --group=mailer --create --until-end -- true")
        for topic in ("mails", "mailer"):
            self.addCleanup(self.insist, f"topic delete {topic}")
        self.ctl('put mailer:1 mails {"offset":"5000"}')
        member = self.spawn("consume mails --group=mailer --member=worker -- true")
        self.addCleanup(member.kill)
        wait_until("the member owns all", lambda: self.ctl(
            "lag mails --group=mailer", 10).stdout.count("worker") == 2)
        self.see("#groups tbody", "^mailer mails gone 1 ≥ 0 – worker 0–1$")
        self.see_problem("groups", "mailer is stuck, because its position is gone in mails:1")

    def test_07_the_oldest_unread_record(self) -> None:
        self.insist("topic create jobs --partitions=6")
        self.insist("consume jobs --group=runner --create --until-end -- true")
        for topic in ("jobs", "runner"):
            self.addCleanup(self.insist, f"topic delete {topic}")
        offset = self.json("append jobs:4 stuck")["baseOffset"]
        for partition in range(6):
            self.ctl(f"append jobs:{partition} later")
        self.see("#groups tbody", rf"(?m)^runner jobs .* 7 jobs:4 at {offset}, .* old none$")
        self.see("#groups .command", "^quorumctl lag jobs --group=runner --tls-dir=")
        self.assert_nothing_overflows("#groups")
        # The log has records at this position, but has never reached its epoch.
        self.ctl('put runner:0 jobs {"offset":"1","lastEpoch":"999"}')
        self.see("#groups tbody", rf"(?m)^runner jobs .*gone 0.* ≥ 6 jobs:4 at {offset}, .* old")
        self.page.run("document.querySelector('#groups').scrollIntoView()")

    def test_08_a_slow_disk_and_a_certificate_that_ends_tomorrow(self) -> None:
        due = self.cluster.authority.issue_node(3, (-5 * DAY, DAY))
        copy_files(due, self.cluster.tls_dirs[3])
        self.cluster.slow_file.with_suffix(".new").write_text("300")
        self.cluster.slow_file.with_suffix(".new").rename(self.cluster.slow_file)
        self.addCleanup(self.cluster.slow_file.unlink)
        with self.load():
            self.see("#charts figure", r"Appends .*/s [1-9][\d.]* records/s")
            self.see("#charts figure", r"[\d.]+ m?s median [\d.]+ m?s 99th percentile")
            self.see("#charts figure", r" ([2-9]\d\d ms|[\d.]+ s) node 2 ")
            self.see_problem("syncs", "node 2: its disk is slow")
        self.see_problem("certificates", "node 3: the certificate .* expires in")
        self.see("[data-node='3']", "Certificate 23 h left")

    def test_08_keys_and_their_nearest_limit(self) -> None:
        self.insist("topic create live --leases")
        self.addCleanup(self.insist, "topic delete live")
        self.insist("put live a 1 --ttl=1h")
        self.see("#key-usage tbody", r"\blive 1 [\d.]+ (Ki)?B 1 0 0% of the ")
        self.assert_nothing_overflows("#key-usage")

    def test_09_a_leader_is_killed(self) -> None:
        self.choose("orders:0")
        victim = int(self.see("#partition tbody", r"(\d) leader")[1])
        first, second = (node for node in self.cluster.addresses if node != victim)
        get(self.patient_url + "state")
        self.cluster.kill(victim)
        # The other nodes may not have noticed yet.
        findings = json.loads(get(self.patient_url + "state")[2])["value"]["findings"]
        self.assertIn(f"node {victim} is down", " ".join(one["summary"] for one in findings))
        self.see("#partition tbody", f"[{first}{second}] leader")
        self.see("#partition", f"^orders:0 bare majority .* {victim} voter silent")
        self.see(f"[data-node='{victim}']", "silent")
        self.see("#legend", "^1 no leader 5 bare majority 2 healthy ")
        self.see("#sizes tbody", r"single 3 \?$")
        self.see_problem("nodes", f"node {victim} is down")
        self.see_problem("partitions", "no leader in 1 partition")
        lost = f"single:{victim - 1}"
        self.click(f'#problems a[href="#{lost}"]')
        self.see("#partition", f"^{lost} no leader No leader answers. Its replicas are on node "
                 rf"{victim}.* quorumctl topic describe single --tls-dir=\S+/admin Copy")
        # The leader keeps a live voter that the majority needs, so this move waits.
        self.insist(f"quorum alter orders:1 --nodes={first},{victim}")
        self.see("#moves", rf"orders:1 [\d,]{{5}} → {first},{victim} \w.* · \w")

    def test_10_a_full_disk_and_a_cut_link(self) -> None:
        # The disk is full because the node demands more free bytes than any disk has. The link is
        # cut because the node listens at another port than it advertises.
        node = next((n for n in self.cluster.addresses if n not in self.cluster.processes), None)
        self.assertIsNotNone(node, "the case before has killed no node")
        self.cluster.node_flags[node] = [
            f"--disk-free-min-bytes={1 << 49}", f"--peer-listen-address=127.0.0.1:{free_port()}",
            f"--peer-advertised-address={self.cluster.peer_addresses[node]}"]
        self.cluster.start_node(node)
        self.see_problem("room", f"node {node}: its disk is full")
        self.see(f"[data-node='{node}']", "Disk full")
        self.see_problem("links", f"no other node reaches node {node}")
        self.see("#nodes", f"Cannot reach node {node}")

    def test_11_groups_are_unknown_without_a_majority(self) -> None:
        cut = next(node for node, flags in self.cluster.node_flags.items() if flags)
        self.cluster.kill(cut)
        self.insist("topic create positions --config=cleanup.policy=compact --replicas=2")
        victim, last = self.cluster.processes
        self.insist(f"topic describe positions --direct --bootstrap={self.cluster.addresses[last]}")
        self.cluster.kill(victim)
        self.see("#groups", r"[\d:]+ Groups may be missing.* positions:0$")
        self.page.run("document.querySelector('#groups').scrollIntoView({ block: 'center' })")

    def test_11_old_data_is_marked(self) -> None:
        for node in list(self.cluster.processes):
            self.cluster.kill(node)
        self.see("#banner", r"^The cluster does not answer\. .* state of [\d:]+\. .*no node")
        self.assertEqual(self.page.run("document.title"), "(stale) test · Quorum")
        self.see("#age", "^Stale")
        self.see("main.stale #nodes", r"^(Node \d unknown .*){3}")
        self.assertNotIn("reachable", self.page.text("#nodes"))
        self.see("#problems", "^unknown The checks have no current result")
        self.see("#legend", r"^\d+ unknown \d+ topics$")
        self.page.run("scrollTo(0, 0)")
        self.photograph("_wide")
        with self.narrow_window():
            self.page.run("document.querySelector('#legend').scrollIntoView({ block: 'center' })")
            self.assertTrue(self.is_in_view("#banner"))
        self.page.open(self.url)
        self.see("#banner", "no node")
        self.assertEqual(self.page.text("#sizes, #problems"), "\n")
        self.console.kill()
        self.see("#banner", "quorumctl console does not answer")

    def test_12_large_clusters_and_large_offsets(self) -> None:
        # The parts of the page get their data directly, since the console has ended.
        for topics in (1, 100, 10_000):
            self.page.run(f"""import('./map.js').then((map) => map.showMap(
                Array.from({{length: {topics}}}, (_, t) => ({{
                  name: `t${{t}}`, leaders: Array(10000 / {topics}).fill(1),
                  states: Array.from({{length: 10000 / {topics}}},
                                     (_, p) => t * 10000 / {topics} + p == 9876
                                       ? 'leaderless' : 'well')}}))))""")
            self.see("#legend", "^1 no leader 9,999 healthy")
            self.assertLess(self.page.run("document.querySelectorAll('#partitions *').length"), 50)
            self.assertLess(self.page.run("document.querySelector('#map').offsetHeight"), 1000)
            self.page.run("document.querySelector('#map').focus()")
            self.page.press("Home", "n")
            lost = "t{}:{}".format(*divmod(9876, 10_000 // topics))
            self.assertEqual(self.page.text("#partition h2"), lost)
            # The cell under the cursor is red, and a click there chooses it.
            x, y, (red, green, *_) = self.page.run("""{
                const [canvas, cursor] = document.querySelector('#map').children;
                const { x, y } = cursor.getBoundingClientRect();
                [x + 2, y + 2, [...canvas.getContext('2d')
                  .getImageData(cursor.offsetLeft + 1, cursor.offsetTop + 1, 1, 1).data]] }""")
            self.assertGreater(red, 2 * green)
            self.page.press("ArrowLeft")
            self.page.click(x, y)
            self.assertEqual(self.page.text("#partition h2"), lost)
        self.page.run("import('./map.js').then((map) => map.showMap(undefined))")
        self.see("#legend", "^10,000 unknown")
        self.assertNotIn("no leader", self.page.text("#map .tip:not([hidden])"))
        self.page.run("""import('./charts.js').then((charts) => charts.showCharts(
            [{ time: 0, syncs: new Map([1, 2, 3, 4, 5].map((node) => [node, 0.129])) }]))""")
        self.assert_nothing_overflows("#charts figure:last-child .figures")
        for known, verdict in (({}, "^unknown"), ({"inspection": {}}, "^healthy All checks pass")):
            state = json.dumps({"verdict": "healthy", "findings": [], **known})
            self.assertRegex(self.page.run(f"""import('./problems.js').then((problems) => {{
                problems.showProblems({state}, false);
                return document.querySelector('#problems').innerText.replace(/\\s+/g, ' ') }})"""),
                verdict)
        for names in ("ab", "ba"):
            usages = [{"topic": name, "nearestLimit": {"ratio": 0, "text": ""}} for name in names]
            self.page.run(f"import('./keys.js').then((k) => k.showKeys({json.dumps(usages)}))")
            self.assertEqual(self.page.texts("#key-usage .name"), ["a", "b"])
        end = (1 << 62) - 1
        quorum = {"leaderId": 1, "highWatermark": str(end), "logEndOffset": str(end),
                  "currentVoters": [{"nodeId": 2, "logEndOffset": str(end - 1)}], "observers": [],
                  "targetReplicas": []}
        shown = self.page.run(f"""import('./partition.js').then((part) => {{
            part.showPartition('a:0', {json.dumps({"value": {"state": "well", "quorum": quorum}})});
            return [...document.querySelectorAll('#partition :is(dd, td.number)')]
              .map((element) => element.textContent) }})""")
        self.assertEqual((shown[1], shown[5], shown[6]), (f"{end:,}", f"{end - 1:,}", "1"))


if __name__ == "__main__":
    case_report.main()
