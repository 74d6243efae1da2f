"""time_fsync.py FOLDER: prints the median ms of appending 4 KiB to a file, with an fdatasync."""

import os
import statistics
import sys
import tempfile
import time


def main() -> None:
    times: list[float] = []
    block = os.urandom(4096)
    with tempfile.NamedTemporaryFile(dir=sys.argv[1], buffering=0) as file:
        while sum(times) < 0.2:
            began = time.monotonic()
            file.write(block)
            os.fdatasync(file.fileno())
            times.append(time.monotonic() - began)
    print(1000 * statistics.median(times))


if __name__ == "__main__":
    main()
