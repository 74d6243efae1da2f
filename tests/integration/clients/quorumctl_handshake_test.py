"""The C++ client reaches a node whose connections take long to set up, as behind a tunnel.

usage: quorumctl_handshake_test.py QUORUMD QUORUMCTL
"""

import contextlib
import os
import select
import socket
import socketserver
import subprocess
import threading
import time

import case_report
from key_case import KeyCase
from quorumctl_case import QUORUMCTL


class SlowTunnel(socketserver.BaseRequestHandler):
    def handle(self):
        time.sleep(3)
        with contextlib.suppress(OSError), socket.create_connection(self.server.target) as far:
            other = {self.request: far, far: self.request}
            while True:
                for source in select.select(list(other), [], [])[0]:
                    if not (data := source.recv(1 << 16)):
                        return
                    other[source].sendall(data)


class HandshakeTest(KeyCase):
    node_count = 1

    def through_tunnel(self):
        tunnel = self.enterContext(socketserver.ThreadingTCPServer(("127.0.0.1", 0), SlowTunnel))
        tunnel.target = tuple(self.environment["QUORUM_BOOTSTRAP"].split(":"))
        threading.Thread(target=tunnel.serve_forever).start()
        self.addCleanup(tunnel.shutdown)
        return f"--direct --bootstrap=127.0.0.1:{tunnel.server_address[1]}"

    def test_a_slow_handshake_is_not_restarted_forever(self):
        self.ctl(f"topic create far {self.through_tunnel()}")

    def test_a_typed_command_waits_for_a_slow_handshake(self):
        for terminal in os.openpty():
            self.addCleanup(os.close, terminal)
        # With job control, the shell starts the command as it does at a prompt.
        script = f'set -m; "$0" topic list {self.through_tunnel()}; exit $?'
        subprocess.run(["setsid", "--ctty", "--wait", "bash", "-c", script, QUORUMCTL], check=True,
                       stdin=terminal, stderr=terminal, env=self.environment)


if __name__ == "__main__":
    case_report.main()
