"""The size of a consumer's next batch."""


class BatchLimit:
    """A stop or a move repeats a batch that outlasts the group's timeout, so batches grow only
    while they are quick. The first one has one record, so that retries advance to a bad record, and
    then fail on it alone."""

    def __init__(self, records_max: int, group_timeout: float) -> None:
        self.records = 1
        self._records_max = records_max
        self._target = group_timeout / 3
        self._seconds_for_one = 0.0

    def note_batch(self, records: int, seconds: float) -> None:
        if records == 1:
            self._seconds_for_one = seconds
        # A handler with a fixed cost above the target would gain nothing from small batches.
        if seconds <= max(self._target, 2 * self._seconds_for_one):
            self.records = min(max(self.records, 2 * records), self._records_max)
        else:
            self.records = max(1, records // 2)
