"""The loads of the run `producers`."""

from clusters import OPEN_CALLS_MAX, Load

LIBRARIES = {"go": "Go", "java": "Java", "python": "Python"}
RTT_MS = 60
# Its 5 MB are twice as many as five batches hold.
DEEP = Load(outstanding=200, records=100)
PACED = Load(outstanding=OPEN_CALLS_MAX, rate=200)
