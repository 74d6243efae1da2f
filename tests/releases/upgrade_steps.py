"""What the upgrade steps of CHANGELOG.md change for programs of the newest release. The tests allow
exactly these differences, and an entry that no longer applies is an error."""

import pathlib

# Facts of interface.json, each with the one that replaces it.
FACTS: dict[str, str] = {
    "--compress-batches has the default true": "--compress-batches has the default false",
    "quorumctl consume --batch has the default 1000": "quorumctl consume --batch has the default 1",
}
# Edits of source.tar.gz that today's libraries need: the path, the old text and the new one.
EDITS: list[tuple[str, str, str]] = [
    ("client/examples/go/keys/main.go", "&quorum.PutOptions{IfAbsent: true}",
     "&quorum.PutOptions{If: quorum.IfAbsent()}"),
    ("client/go/kv_example_test.go", "&quorum.PutOptions{IfVersion: entry.Version}",
     "&quorum.PutOptions{If: quorum.IfVersion(entry.Version)}"),
]


def edit_sources(folder: pathlib.Path) -> None:
    for name, old, new in EDITS:
        text = (folder / name).read_text()
        assert text.count(old) == 1, f"{name} must have {old!r} once"
        (folder / name).write_text(text.replace(old, new))
