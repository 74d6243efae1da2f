"""Draws the latencies of the run `far` as an SVG picture, with one panel for each round-trip time.

The picture has no background, and its colours can be read on a white and on a dark page.
"""

import math
from collections.abc import Iterator, Sequence

from chart import OURS, PEER, TEXT, frame, text
from far_cases import COMMITS
from processes import Run
from report_far import floors, systems
from tables import median, of_kind

LABEL_WIDTH, PANEL_WIDTH, BAR_WIDTH_MAX, BAR_HEIGHT, TOP = 220, 345, 300, 12, 96
COLOURS = {"quorum": OURS, "etcd": PEER, "nats": "#d29922"}


def _panel(runs: Sequence[Run], left: int, rtt: int, tops: dict[str, int],
           bottom: int) -> Iterator[str]:
    floor_ms = sum(floors(runs)[rtt])
    bars = [(top + row * BAR_HEIGHT, COLOURS[system], median(group, "p50_ms") / floor_ms)
            for name, top in tops.items() for row, system in enumerate(systems(runs))
            if (group := of_kind(runs, "far", rtt_ms=rtt, case=name, system=system))]
    unit = BAR_WIDTH_MAX / math.ceil(max((ratio for _, _, ratio in bars), default=1))
    yield text(left, TOP - 14, f"{rtt} ms round trip, floor {floor_ms:.1f} ms",
               ' font-weight="bold" font-size="13"')
    for top, colour, ratio in bars:
        yield (f'<rect x="{left}" y="{top}" width="{unit * ratio:.1f}" height="{BAR_HEIGHT - 2}" '
               f'rx="2" fill="{colour}"/>')
        yield text(left + unit * ratio + 5, top + 9, f"{ratio:.2f}", ' font-size="11"')
    yield (f'<path d="M{left + unit:.1f} {TOP - 6}V{bottom}" stroke="{TEXT}" '
           'stroke-dasharray="3 3"/>')


def draw(runs: Sequence[Run]) -> str:
    """Returns an empty text if the runs have no commits of the run `far`."""
    commits = of_kind(runs, "far")
    if not commits:
        return ""
    runs = commits + of_kind(runs, "far_floor")
    step = BAR_HEIGHT * (len(systems(runs)) + 1)
    names = [name for name in COMMITS if of_kind(runs, "far", case=name)]
    tops = {name: TOP + row * step for row, name in enumerate(names)}
    bottom = TOP + len(names) * step
    body = [text(4 + 90 * column, 58, f"■ {name}", f' fill="{COLOURS[system]}"')
            for column, (system, name) in enumerate(systems(runs).items())]
    body += [text(4, top + 10, COMMITS[name].title.replace("`", "")) for name, top in tops.items()]
    for column, rtt in enumerate(floors(runs)):
        body += _panel(runs, LABEL_WIDTH + column * PANEL_WIDTH, rtt, tops, bottom - 8)
    return frame(LABEL_WIDTH + PANEL_WIDTH * max(2, len(floors(runs))), bottom,
                 "Median commit latency, as a multiple of the floor",
                 "The dashed line is the floor: one round trip plus one fsync. Shorter is better. "
                 "Each panel has its own scale.", body)
