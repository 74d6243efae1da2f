"""Judges what a reader has got from a writer of the numbers 1, 2, 3 and so on."""

from collections.abc import Sequence


def first_fault(values: Sequence[str], committed: int = 0) -> str | None:
    """Describes the first record that is wrong. The values must reach at least to `committed`."""
    for number, value in enumerate(values, 1):
        if value == str(number):
            continue
        if value in values[:number - 1]:
            return f"record {value} is doubled"
        if str(number) in values[number:]:
            return f"record {value} comes before record {number}"
        return f"record {number} is lost; {value!r} stands in its place"
    if len(values) < committed:
        return f"the records {len(values) + 1} to {committed} are lost"
    return None


def longest_pause(arrivals: Sequence[float], since: float) -> float:
    """The longest time between two records, of which the second has arrived after `since`."""
    pairs = zip(arrivals, arrivals[1:], strict=False)
    return max((later - earlier for earlier, later in pairs if later > since), default=0.0)
