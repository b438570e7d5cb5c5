"""Run all static checks, and print how to fix each one that fails.

`make check ARGS=ruff` runs only those whose name contains the word.
"""

from __future__ import annotations

import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

ROOT = Path(__file__).resolve().parents[1]
BIN = Path(sys.executable).parent


@dataclass(frozen=True)
class Check:
    """A command that exits with 0 if the check passes."""

    name: str
    command: tuple[str, ...]
    fix: str


def python(*arguments: str) -> tuple[str, ...]:
    """Return a command that runs this interpreter."""
    return (sys.executable, *arguments)


def tool(name: str, *arguments: str) -> tuple[str, ...]:
    """Return a command that runs a tool of this environment."""
    return (str(BIN / name), *arguments)


# Source code only. tests/typing is included because the type checker is what runs those tests.
TYPED = ("python", "tests/typing", "tools", "migrations", "bench")
TYPED_EXAMPLES = ("examples/ai_backend", "examples/fastapi", "examples/python")

CHECKS = (
    Check("ruff check", tool("ruff", "check", "."), "make format, then fix the rest"),
    Check("ruff format", tool("ruff", "format", "--check", "."), "make format"),
    Check("mypy", python("-m", "mypy", *TYPED), "correct the types"),
    # Separate, because the example has its own module named env.
    Check(
        "mypy examples",
        python("-m", "mypy", "--exclude=conftest|test_", *TYPED_EXAMPLES),
        "correct the types",
    ),
    Check(
        "pyright",
        tool("pyright", "--pythonpath", sys.executable, "tests/typing"),
        "correct the types",
    ),
    Check(
        "pyright without SQLAlchemy",
        python("tools/check_strict_types.py"),
        "describe the classes of optional packages with protocols",
    ),
    Check("imports", tool("lint-imports", "--no-cache"), "follow the layers in .importlinter"),
    Check("client is fresh", python("tools/build_sync.py", "--check"), "make sync"),
    Check(
        "Python reference is fresh",
        python("tools/build_python_reference.py", "--check"),
        "make reference",
    ),
    Check(
        "CLI reference is fresh",
        python("tools/build_cli_reference.py", "--check"),
        "make reference",
    ),
    Check("table map is fresh", python("tools/build_table_map.py", "--check"), "make reference"),
    Check("build is fresh", python("tools/build_sql.py", "--check"), "make sql"),
    Check("plain SQL is fresh", python("tools/build_plain_sql.py", "--check"), "make freeze"),
    Check("pgspot", python("tools/spot.py"), "qualify the names that it reports"),
)


def run(check: Check) -> bool:
    """Run one check; print its output only if it fails."""
    began = time.monotonic()
    done = subprocess.run(
        check.command,
        cwd=ROOT,
        check=False,
        stdin=subprocess.DEVNULL,
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
    )
    verdict = "FAILED" if done.returncode else "ok"
    report = f"{verdict:8} {check.name} ({time.monotonic() - began:.1f} s)\n"
    if done.returncode:
        report += f"{done.stdout.rstrip()}\nfix: {check.fix}\n\n"
    print(report, end="", flush=True)
    return done.returncode == 0


def main(words: list[str]) -> int:
    """Run the checks whose name contains one of the words, or all checks."""
    chosen = [check for check in CHECKS if not words or any(word in check.name for word in words)]
    if not chosen:
        print(f"no check has that name; choose from: {', '.join(check.name for check in CHECKS)}")
        return 2
    # The mypy checks share a cache, so they run one at a time, beside the other checks.
    with ThreadPoolExecutor(1) as mypy, ThreadPoolExecutor(1) as others:
        runs = [(mypy if "mypy" in check.name else others).submit(run, check) for check in chosen]
    results = [each.result() for each in runs]
    print(f"checks: {results.count(True)} passed, {results.count(False)} failed")
    return 0 if all(results) else 1


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
