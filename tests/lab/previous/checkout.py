"""Makes a checkout of a release in which the package and the schema are the working tree's."""

import shlex
import shutil
import subprocess
import sys
import tomllib

from bench.harness.baseline import COMMITS
from lab.previous.renames import rewrite
from support.postgres.servers import ROOT

LINKED = ("python", "migrations", "alembic.ini", "pyproject.toml", "MANIFEST.in")
"""These become links to the working tree. The manual and the examples stay those of the release."""

TEST_CODE = ("tests", "tools", "bench")


def prepare(tree, root, commit, renamed):
    """Check out the commit in the new folder `tree`, and link it to the working tree `root`."""
    # A clone, because the tests take yet earlier releases from Git.
    subprocess.run(["git", "clone", "--quiet", "--shared", "--no-checkout", root, tree], check=True)
    subprocess.run(["git", "checkout", "--quiet", "--detach", commit], cwd=tree, check=True)
    _keep_pytest_settings(tree)
    # The tests of upgrades now also start from their own release, whose commit they do not know.
    with (tree / "bench/harness/baseline.py").open("a", encoding="utf-8") as baseline:
        baseline.write(f"\nCOMMITS.update({COMMITS!r})\n")
    for folder in TEST_CODE:
        for path in (tree / folder).rglob("*.py"):
            path.write_text(rewrite(path.read_text("utf-8"), renamed), "utf-8")
    for manifest in list(tree.rglob("package.json")):
        modules = manifest.with_name("node_modules")
        if (installed := root / modules.relative_to(tree)).exists():
            modules.symlink_to(installed)
    for name in LINKED:
        if (tree / name).is_dir():
            shutil.rmtree(tree / name)
        else:
            (tree / name).unlink()
        (tree / name).symlink_to(root / name)
    _copy_sql(root / "sql", tree / "sql")


def _copy_sql(source, target):
    """Copy sql/, with the files that sql/plain gets only when the current release is frozen."""
    shutil.rmtree(target)
    shutil.copytree(source, target)
    program = (
        "import pathlib, sys, build_plain_sql as plain\n"
        "plain.write(pathlib.Path(sys.argv[1]), plain.release_files())"
    )
    subprocess.run(
        [sys.executable, "-c", program, target / "plain"], cwd=ROOT / "tools", check=True
    )


def _keep_pytest_settings(tree):
    """Move the release's settings to pytest.ini, which pytest prefers to pyproject.toml."""
    project = tomllib.loads((tree / "pyproject.toml").read_text("utf-8"))
    settings = project["tool"]["pytest"]["ini_options"]
    settings["addopts"] = shlex.join(settings["addopts"])
    lines = ["[pytest]"]
    for key, value in settings.items():
        lines.append(f"{key} = " + ("\n  ".join(value) if isinstance(value, list) else str(value)))
    (tree / "pytest.ini").write_text("\n".join(lines) + "\n", "utf-8")
