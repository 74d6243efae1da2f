#!/bin/bash
# Runs the tests with the system's Python, as tests/tidy does.
set -eu
exec python3 -B -m unittest discover -s tests/bench/driver -p '*_test.py'
