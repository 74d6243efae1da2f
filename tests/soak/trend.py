"""Judges whether a series of measurements levels off.

The first quarter of a run is its warm-up. The median of the last quarter is compared with the upper
quartile of the second one, so that neither a sawtooth nor a few outliers count as growth. A series
that rises steadily from zero doubles between the two. A leak on top of a high level does not, so a
series also fails if its median rises from each quarter to the next.
"""

import dataclasses
import statistics
from collections.abc import Sequence

# The seconds or the writes since the start, and a value.
Point = tuple[float, float]
_POINTS_MIN = 2


@dataclasses.dataclass(frozen=True)
class Trend:
    early: float
    late: float
    # The smaller rise of the median, from the second quarter to the third, and from there on.
    steady_rise: float

    def levels_off(self, factor: float, slack: float) -> bool:
        return self.late <= factor * self.early + slack and self.steady_rise <= slack


def quarter(points: Sequence[Point], duration: float, number: int) -> list[float]:
    """The values of the quarter 1, 2, 3 or 4."""
    return [value for time, value in points if number - 1 < 4 * time / duration <= number]


def trend_of(points: Sequence[Point], duration: float) -> Trend | None:
    """None if there are too few points."""
    early, middle, late = (quarter(points, duration, number) for number in (2, 3, 4))
    if min(len(early), len(middle), len(late)) < _POINTS_MIN:
        return None
    second, third, fourth = map(statistics.median, (early, middle, late))
    return Trend(statistics.quantiles(early, method="inclusive")[2], fourth,
                 min(third - second, fourth - third))
