"""Print the lowest version that pyproject.toml allows for each dependency that users install."""

import tomllib
from pathlib import Path

PYPROJECT = Path(__file__).resolve().parents[1] / "pyproject.toml"
OMITTED = ("bench", "bench-peers", "dev", "dev-python", "dev-test", "docs", "embedded")
"""The extras for developers, and the one that only adds a PostgreSQL server."""


def lowest_versions() -> list[str]:
    """Return a pinned requirement for each lower bound."""
    project = tomllib.loads(PYPROJECT.read_text())["project"]
    declared = list(project["dependencies"])
    for extra, requirements in project["optional-dependencies"].items():
        if extra not in OMITTED:
            declared += [one for one in requirements if not one.startswith(project["name"])]
    if unbounded := [one for one in declared if ">=" not in one]:
        raise ValueError(f"these dependencies have no lower bound: {', '.join(unbounded)}")
    return sorted({one.replace(">=", "==") for one in declared})


if __name__ == "__main__":
    print(*lowest_versions(), sep="\n")
