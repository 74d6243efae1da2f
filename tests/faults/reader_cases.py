"""Cases for what tables, tails and watchers show."""

from scene import Scene, case


@case()
def torn(scene: Scene) -> None:
    """One batch sets two keys, with many records between them. No view may show only one."""
    group = scene.group(1, replicas=1)
    table = group.start("table", "t", "poll=1")
    group.wait("the table is open", lambda: table.said("rows"))
    for mark in map(b"%d".__mod__, range(10)):
        group.put(0, {b"a": mark, **{b"%d" % row: mark for row in range(4000)}, b"b": mark})
        group.wait("the table has the batch", lambda: table.said("rows")[-1][1] == mark.decode())
    scene.assertEqual([(a, b) for a, b in table.said("rows") if a != b], [], "wrong table")


@case(["go", "python"])
def panic_in_loop(scene: Scene) -> None:
    group = scene.group(2)
    group.put(0, {b"a": b"x"})
    for role in ("tail", "tail-many"):
        reader = group.start(role, "r", "panic")
        reader.wait()
        scene.assertIn("a bug", reader.errors() + "".join(reader.lines))


@case(together=True)
def coordinator_moves(scene: Scene) -> None:
    """The members keep their shards, so a watcher must never show one without an owner."""
    cluster = scene.cluster()
    group = scene.group(3, cluster=cluster)
    group.shared_by(*(group.join(name) for name in "abc"))
    group.rejoined()
    watchers = [group.start("owners", "w") for _ in scene.programs]
    group.wait("all watch", lambda: all(watcher.said("owners") for watcher in watchers))
    for _ in range(4):
        cluster.ctl(f"elect {group.topic}:0 --to={group.leader(0) % 3 + 1}")
        group.rejoined()
    for watcher in watchers:
        watcher.leave()
        scene.assertEqual({unowned for _, unowned in watcher.said("owners")}, {"0"},
                          f"{watcher.title} has shown a shard as unowned")
