"""Tests the verdict of a soak on made-up series."""

import random
import unittest

from series import CPU, DISK, JUDGED, OTHERS, P99, RESTART, RSS, judge, promised_bytes

HOUR = 3600


def verdicts(series, shape, others=0.0, step=5, by_clock=True):
    """All other series are flat. Returns the verdicts that are not `ok`."""
    def points(of, step=5):
        return [(time, of(time)) for time in range(step, HOUR + 1, step)]

    samples = {one.name: {"node 1": points(lambda _: 100)} for one in JUDGED}
    samples[series.name]["node 2"] = points(shape, step)
    samples[OTHERS] = {"machine": points(lambda _: others)}
    return [verdict for verdict in judge(samples, HOUR, by_clock)
            if not verdict.text.startswith("ok")]


class VerdictTest(unittest.TestCase):
    def fails(self, *arguments, **settings):
        return any(verdict.failed for verdict in verdicts(*arguments, **settings))

    def test_bounded_series_level_off(self):
        noise = random.Random(1)
        for name, shape in {
            "zero": lambda time: 0,
            "warm-up": lambda time: min(time, 1100),
            "sawtooth": lambda time: 100 + time % 700,
            "noise": lambda time: noise.uniform(100, 300),
            "outliers at the end": lambda time: 5000 if time > HOUR - 200 else 100,
            "falling": lambda time: HOUR - time,
        }.items():
            with self.subTest(name):
                self.assertEqual(verdicts(DISK, shape), [])

    def test_a_leak_on_top_of_a_high_level_fails(self):
        self.assertTrue(self.fails(RSS, lambda time: 250 + 150 * time / HOUR))

    def test_steady_growth_fails_in_each_series(self):
        for series in JUDGED:
            with self.subTest(series.name):
                (verdict,) = verdicts(series, lambda time: time / 5)
                self.assertTrue(verdict.failed)
                self.assertIn(f"{series.name} (node 2)", verdict.text)

    def test_growth_is_found_under_a_sawtooth_or_late(self):
        self.assertTrue(self.fails(DISK, lambda time: time / 5 + time % 200))
        self.assertTrue(self.fails(RSS, lambda time: 150 + time / 20))
        self.assertTrue(self.fails(RSS, lambda time: 150 + max(0, time - 2400) / 10))

    def test_a_busy_machine_excuses_only_real_times(self):
        (verdict,) = verdicts(P99, lambda time: time, others=0.9)
        self.assertEqual((verdict.failed, verdict.text[:4]), (False, "skip"))
        self.assertTrue(self.fails(RSS, lambda time: time, others=0.9))

    def test_a_run_that_counts_writes_judges_nothing_by_the_clock(self):
        for series in JUDGED:
            for step in (5, 1000):
                with self.subTest(series.name, step=step):
                    self.assertEqual(self.fails(series, lambda at: at, step=step, by_clock=False),
                                     series not in (CPU, P99, RESTART))

    def test_the_promised_size_is_that_of_the_example_in_sizing(self):
        self.assertEqual(promised_bytes(1000 << 20, 1000, 1 << 20), 3 * 1000 * 5.5 * 2**20)

    def test_missing_samples_fail(self):
        self.assertTrue(self.fails(RESTART, lambda time: 1, step=1000))
        self.assertEqual([verdict.failed for verdict in judge({}, HOUR)], [True] * len(JUDGED))


if __name__ == "__main__":
    unittest.main()
