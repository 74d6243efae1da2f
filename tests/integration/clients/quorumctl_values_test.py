"""A script gets back the bytes that it has stored with quorumctl.

usage: quorumctl_values_test.py QUORUMD QUORUMCTL
"""

import json
import pty
import subprocess
import tty

import case_report
from local_cluster import WAIT_SECONDS, free_port
from operator_case import OperatorCase
from quorumctl_case import QUORUMCTL

# Each is shorter than the one before, so that a file must also shrink.
VALUES = {
    "binary": bytes(range(256)) * 1024,
    "json": rb'{"path": "C:\\logs", "name": "a \"b\""}',
    "lines": b"one\r\ntwo\n\n",
    "empty": b"",
}


class ValuesTest(OperatorCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.ctl("topic create settings --config=cleanup.policy=compact")
        for key, value in VALUES.items():
            (cls.folder / "given").write_bytes(value)
            cls.ctl(f"append settings --key={key} --value-file=given")
        cls.ctl("append settings --key=deleted value")
        cls.ctl("append settings --key=deleted --tombstone")

    def output(self, line, out=subprocess.PIPE):
        return subprocess.run([QUORUMCTL, *line.split()], stdout=out, check=True,
                              cwd=self.folder, env=self.environment, timeout=WAIT_SECONDS).stdout

    def get(self, line):
        return self.output(f"get settings {line}")

    def on_terminal(self, line):
        near, far = pty.openpty()
        with open(near, "rb") as screen, open(far, "wb", buffering=0) as terminal:
            tty.setraw(far)
            self.output(line, far)
            terminal.write(b"end\n")
            return b"".join(iter(screen.readline, b"end\n"))

    def test_a_value_file_has_exactly_the_stored_bytes(self):
        for key, value in VALUES.items():
            with self.subTest(key):
                self.assertEqual(self.get(f"{key} --value-file=-"), value)
                self.assertEqual(self.get(f"{key} --value-file=got"), b"")
                self.assertEqual((self.folder / "got").read_bytes(), value)

    def test_a_failed_get_changes_no_file(self):
        (self.folder / "kept").write_text("before")
        outage = f"json --bootstrap=127.0.0.1:{free_port()} --timeout=1s"
        for line, code in (("absent", 3), ("deleted", 3), (outage, 4)):
            for option in ("", "--value-file=kept", "--value-file=never", "--value-file=-"):
                self.assertEqual(self.ctl(f"get settings {line} {option}", code).stdout, "")
        self.assertEqual((self.folder / "kept").read_text(), "before")
        self.assertEqual([*self.folder.glob("*kept?*"), *self.folder.glob("*never*")], [])

    def test_a_file_that_cannot_be_written_fails_the_get(self):
        self.refuses("get settings json --value-file=absent/got", 1, "absent/got")

    def test_a_pipe_gets_the_value_and_a_newline(self):
        for key, value in VALUES.items():
            for option in ("", "-o raw"):
                self.assertTrue(self.get(f"{key} {option}") == value + b"\n", f"{key} {option}")

    def test_a_terminal_gets_escapes(self):
        self.assertEqual(self.on_terminal("get settings lines"), rb"one\r\ntwo\n\n" + b"\n")
        self.assertEqual(self.on_terminal("get settings json"),
                         VALUES["json"].replace(b"\\", b"\\\\") + b"\n")

    def test_no_format_lets_stored_text_control_a_terminal(self):
        text = "\x1b[2J\x07\x7f\x9b\u202e\u2066\u061c\u200f-\xe9\U0001f600"
        self.ctl("topic create marks --keys")
        self.ctl(f"put marks {text} {text}")
        for verb in (f"get marks {text}", "list marks", "list marks --keys-only", "table marks",
                     "read marks:0", "tail marks --until-end"):
            for form in ("table", "raw", "json-text"):
                shown = self.on_terminal(f"{verb} -o {form}").decode()
                self.assertTrue(shown.removesuffix("\n").isprintable(), ascii((verb, form, shown)))
                self.assertIn(text[-3:], shown)
            self.assertEqual(json.loads(shown)["keyText"], text)
            self.assertEqual(self.output(f"{verb} -o raw").decode(), text + "\n")

    def test_several_lines_under_one_key_get_one_warning(self):
        self.ctl("topic create lines")
        said = self.ctl("append lines --key=app", stdin="a\nb\nc\n").stderr
        self.assertEqual(said.count("--value-file=-"), 1, said)
        self.assertEqual(self.values("lines"), ["a", "b", "c"])
        for line, given in (("lines --key=app", "a\n"), ("lines --key=app a b", ""),
                            ("lines --key=app --value-file=-", "a\nb\n"), ("lines:0", "a\nb\n"),
                            ("lines -K=", "k=a\nk=b\n")):
            self.assertNotIn("warning", self.ctl(f"append {line}", stdin=given).stderr, line)


if __name__ == "__main__":
    case_report.main()
