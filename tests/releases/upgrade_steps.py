"""What the upgrade steps of CHANGELOG.md change for programs of the newest release. The tests allow
exactly these differences, and an entry that no longer applies is an error."""

import pathlib

# Facts of interface.json, each with the one that replaces it.
FACTS: dict[str, str] = {}
# Edits of source.tar.gz that today's libraries need: the path, the old text and the new one.
EDITS: list[tuple[str, str, str]] = [
    # Go's Machine.View and the reads of a Table return errors.
    *(("client/examples/go/locks/main.go", *edit) for edit in (
        ('View(func() { held = s.state.Leases[r.PathValue("lock")] })',
         'View(func() error { held = s.state.Leases[r.PathValue("lock")]; return nil })'),
        ("View(func() {\n", "View(func() error {\n"),
        ("\t\t})\n\t\tif overdue {", "\t\t\treturn nil\n\t\t})\n\t\tif overdue {"))),
    *(("client/go/example_test.go", *edit) for edit in (
        ('_, decided := state.Get("shard-2")', '_, decided, _ := state.Get("shard-2")'),
        ("range state.All()", "range must(state.All())"),
        ("table.State().Position", "must(table.State()).Position"))),
]


def edit_sources(folder: pathlib.Path) -> None:
    for name, old, new in EDITS:
        text = (folder / name).read_text()
        assert text.count(old) == 1, f"{name} must have {old!r} once"
        (folder / name).write_text(text.replace(old, new))
