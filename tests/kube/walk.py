"""Follows deploy/README.md on the test cluster: walk.py [--quick | STORY...]

`./dev kube` starts the cluster and this program. The last line is "N passed, N failed".
"""

import concurrent.futures
import os
import sys
import tempfile
from pathlib import Path

import manual
from stories import (bad_pod, disasters, keys, life, manifests, outage, routine, secure, standard,
                     trial, upgrade)
from story import Story

STORIES = {
    "routine": routine.tell,
    "standard": standard.tell,
    "disasters": disasters.tell,
    "secure": secure.tell,
    "trial": trial.tell,
    "upgrade": upgrade.tell,
    "manifests": manifests.tell_new,
    "apply": manifests.tell_apply,
    "adopt": manifests.tell_adoption,
    "outage": outage.tell_plain,
    "outage-tls": outage.tell_secured,
    "bad-pod": bad_pod.tell_plain,
    "bad-pod-tls": bad_pod.tell_secured,
    "life": life.tell,
    "keys": keys.tell,
}
# This story runs alone, because its pauses are the measurement, and because it cordons the machine.
# The others follow it. But a first start waits up to a minute for the DNS cache, so the long
# stories install their clusters together with this one.
ALONE = "routine"
# The others mostly wait, so several run at the same time. More would starve each other's nodes.
AT_ONCE = len(os.sched_getaffinity(0)) + 2
# These stories restart the apiserver, which would end the `kubectl exec` of all others.
LAST = ("life", "keys")
# These stories run every block of the manual.
OF_THE_MANUAL = [name for name in STORIES if name not in ("keys", "bad-pod", "bad-pod-tls")]


def tell(story: Story) -> None:
    with story.told():
        STORIES[story.space.name](story)


def arrange(stories: list[Story]) -> None:
    others = [story for story in stories if story.space.name != ALONE]
    for alone in set(stories) - set(others):
        alone.turn_after = [other.waiting for other in others]
        for other in others:
            other.turn_after = [alone.ended]
    for earlier, later in zip(others, others[AT_ONCE:], strict=False):
        later.turn_after.append(earlier.ended)
    for place, last in enumerate(stories):
        if last.space.name in LAST:
            last.turn_after = [story.ended for story in stories[:place]]


def main(names: list[str]) -> int:
    if not set(names) <= set(STORIES):
        print(f"dev: the stories are {', '.join(STORIES)}", file=sys.stderr)
        return 2
    with tempfile.TemporaryDirectory() as folder:
        stories = [Story(name, Path(folder)) for name in STORIES if name in names]
        arrange(stories)
        with concurrent.futures.ThreadPoolExecutor(len(stories)) as pool:
            list(pool.map(tell, stories))
    failed = sum(story.failed for story in stories)
    unfollowed = set(manual.blocks()).difference(*(story.space.followed for story in stories))
    if unfollowed and not failed and set(names) >= set(OF_THE_MANUAL):
        print(f"  FAIL  no story runs these blocks of deploy/README.md: {sorted(unfollowed)}")
        failed += 1
    print(f"{sum(story.passed for story in stories)} passed, {failed} failed")
    return 1 if failed else 0


if __name__ == "__main__":
    sys.exit(main([ALONE] if sys.argv[1:] == ["--quick"] else sys.argv[1:] or list(STORIES)))
