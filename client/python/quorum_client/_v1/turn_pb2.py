# Written by generate.py. Do not edit.
from . import load

globals().update(load("quorum/v1/turn.proto"))
