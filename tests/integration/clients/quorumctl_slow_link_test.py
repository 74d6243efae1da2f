"""quorumctl never starts a transfer again for being slow.

usage: quorumctl_slow_link_test.py QUORUMD QUORUMCTL

The commands run at the same time, each over a link of its own with 0.5 Mbit/s. The messages of two
partitions share it for 32 s, which is longer than any command waits for a silent node.
"""

import random
from concurrent.futures import ThreadPoolExecutor

import case_report
from local_cluster import WAIT_SECONDS
from operator_case import OperatorCase
from tcp_proxy import SlowLink

ROWS = {f"key-{number}": random.randbytes(5000).hex() for number in range(200)}
SIZE = sum(map(len, ROWS.values()))
COMMANDS = {
    "table": "table users -o raw",
    "tail": "tail users --until-end -o raw",
    "backup": "backup users --to=slow",
    "restore": "restore users --from=fast --as=copy",
}


class SlowLinkTest(OperatorCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.ctl("topic create users --partitions=2 --config=cleanup.policy=compact")
        cls.ctl("append users -K= --batch=1", stdin="".join(f"{k}={v}\n" for k, v in ROWS.items()))
        cls.ctl("backup users --to=fast")
        cls.links = {name: SlowLink(lambda _: cls.cluster.addresses[1]) for name in COMMANDS}
        pool = cls.enterClassContext(ThreadPoolExecutor(len(COMMANDS)))
        cls.outputs = {}
        for name, link in cls.links.items():
            link.bytes_per_second = 0.5e6 / 8
            process = cls.spawn(
                f"{COMMANDS[name]} --timeout={WAIT_SECONDS}s --direct --bootstrap={link.address}")
            cls.outputs[name] = process, pool.submit(process.communicate)

    def finish(self, name):
        """Returns the output."""
        process, outputs = self.outputs[name]
        out, err = outputs.result(WAIT_SECONDS)
        self.assertEqual(process.returncode, 0, err)
        link = self.links[name]
        self.assertTrue(SIZE < link.received + link.returned <= 2 * SIZE,
                        f"{link.received} bytes sent and {link.returned} received, for {SIZE}")
        return out

    def check_values(self, printed):
        self.assertTrue(sorted(printed.split()) == sorted(ROWS.values()))

    def test_table(self):
        self.check_values(self.finish("table"))

    def test_tail(self):
        self.check_values(self.finish("tail"))

    def test_backup(self):
        self.finish("backup")
        self.ctl("restore users --from=slow --as=saved")
        self.check_values(self.ctl("table saved -o raw").stdout)

    def test_restore(self):
        self.finish("restore")
        self.check_values(self.ctl("table copy -o raw").stdout)


if __name__ == "__main__":
    case_report.main()
