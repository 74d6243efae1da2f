"""Runs the steps of the release workflow as they are written."""

from collections.abc import Mapping
from pathlib import Path

import yaml
from installation import ROOT, run


def run_step(name: str, clone: Path, environment: Mapping[str, str], code: int = 0) -> str:
    workflow = yaml.safe_load((ROOT / ".github/workflows/release.yaml").read_text())
    script, = (step["run"] for step in workflow["jobs"]["release"]["steps"]
               if step.get("name") == name)
    return run("bash", "-euo", "pipefail", "-c", script, code=code, cwd=clone, env=environment,
               limit=None)
