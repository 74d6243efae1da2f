"""Keeps the poller thread of grpc.aio from crashing or hanging a forked child.

One thread polls for all channels of grpc.aio, and a child does not inherit it. gRPC starts its own
threads again in the child, and they fail the inherited calls. To wake the poller, they follow a
pointer into its stack. glibc has meanwhile given that stack to one of them, unless it is too small.

GRPC_ENABLE_FORK_SUPPORT=0 would also prevent the crash, but no gRPC client could work in a child.
"""

import contextlib
import os
import threading
from collections.abc import Iterator

# Less than the default of a thread, which is 8 MiB. Also less than a quarter of it, because glibc
# would otherwise reuse a stack of the default size for the poller.
_POLLER_STACK_BYTES = 1536 << 10

_lock = threading.Lock()
# The process whose poller serves the channels of this package.
_poller_pid: int | None = None


def check_process(pid: int | None = None) -> None:
    """Raises if this is not the process `pid`, or a child that has inherited a poller's state."""
    if (pid or _poller_pid) not in (None, os.getpid()):
        raise RuntimeError(
            "a client does not survive fork(); connect in the child, and close the parent's "
            'clients before the fork, or let multiprocessing use the start method "spawn"'
        )


@contextlib.contextmanager
def making_channel() -> Iterator[None]:
    """The first channel starts the poller."""
    global _poller_pid
    check_process()
    with _lock, contextlib.ExitStack() as stack:
        if not _poller_runs():
            stack.callback(threading.stack_size, threading.stack_size(_POLLER_STACK_BYTES))
        yield
        _poller_pid = os.getpid()


def _poller_runs() -> bool:
    return any(thread.name.endswith("(_poll_wrapper)") for thread in threading.enumerate())


def _before_fork() -> None:
    """gRPC stops the poller when its last channel is freed. A child can then start its own."""
    global _poller_pid
    if _poller_pid == os.getpid() and not _poller_runs():
        _poller_pid = None


if hasattr(os, "register_at_fork"):
    os.register_at_fork(before=_before_fork)
