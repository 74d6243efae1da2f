#!/bin/bash
set -eu
exec python3 -B -m unittest discover -s tests/soak -p '*_test.py'
