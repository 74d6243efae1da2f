"""The commands and the example values of deploy/README.md."""

import dataclasses
import re
import tarfile
from pathlib import Path
from typing import Any

import yaml

ROOT = Path(__file__).resolve().parents[2]
PAGE = (ROOT / "deploy/README.md").read_text()
CONNECT = "Connect a pod with its service account"
ANEW = "Restore into a new release"
# The release that this section installs.
NEW_RELEASE = "quorum-new"
# The values of a cluster without TLS.
PLAIN = {"tls": {"generate": False}}
# The values of nodes that reserve little. Two cores cannot hold the profiles of all stories.
LITTLE = {"resources": {"requests": {"cpu": "20m", "memory": "128Mi"},
                        "limits": {"memory": "512Mi"}}}


@dataclasses.dataclass(frozen=True)
class Block:
    """An indented block. Its lines that begin with "# " must be parts of the output."""

    commands: str
    expected: tuple[str, ...]


def blocks() -> dict[tuple[str, int], Block]:
    """All blocks, by the title of their section and their place in it."""
    _, *parts = re.split(r"^## (.*)\n", PAGE, flags=re.MULTILINE)
    found = {}
    for title, section in zip(parts[::2], parts[1::2], strict=True):
        for place, text in enumerate(re.findall(r"(?:^    .*\n)+", section, re.MULTILINE)):
            lines = [line[4:] for line in text.splitlines()]
            found[title, place] = Block(
                "\n".join(line for line in lines if not line.startswith("# ")),
                tuple(line[2:] for line in lines if line.startswith("# ")))
    return found


def unpack_last_release(folder: Path) -> Path:
    """Returns the folder `deploy` of the last release."""
    (path,) = ROOT.glob("tests/releases/*/source.tar.gz")
    with tarfile.open(path) as archive:
        archive.extractall(folder, [file for file in archive if file.name.startswith("deploy/")])
    return folder / "deploy"


def example_values(title: str = "Install") -> dict[str, Any]:
    section = PAGE.partition(f"\n## {title}\n")[2].partition("\n## ")[0]
    (text,) = re.findall(r"^```yaml\n(.*?)^```", section, re.MULTILINE | re.DOTALL)
    values: dict[str, Any] = yaml.safe_load(text)
    return values
