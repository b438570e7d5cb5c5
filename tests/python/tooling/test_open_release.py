"""`make open-release`, on a copy of the working tree in which the current release is frozen."""

import runpy
import shutil
import subprocess
import tomllib

import pytest

import build_sql
import open_release
from support.postgres.servers import ROOT

pytestmark = pytest.mark.lab

FROZEN = build_sql.current(ROOT)
OLD, NEW = int(FROZEN), int(FROZEN) + 1
OPENED = f"{NEW:04}"
TAG = f"refs/tags/v0.{OLD}.0"
FOLDERS = (
    "bench/harness",
    "docs/howto",
    "docs/reference",
    "examples/fastapi",
    "migrations",
    "python/pgq_sql/_schema",
    "python/pgq_sql/django/migrations",
    "sql",
)


def git(root, *arguments):
    settings = ("-c", "user.name=test", "-c", "user.email=test@example.com")
    return subprocess.check_output(["git", *settings, *arguments], cwd=root, text=True).strip()


@pytest.fixture(scope="module")
def released(tmp_path_factory):
    root = tmp_path_factory.mktemp("released")
    for folder in FOLDERS:
        shutil.copytree(ROOT / folder, root / folder, ignore=shutil.ignore_patterns("__pycache__"))
    for file in ("pyproject.toml", "CHANGELOG.md", "README.md"):
        shutil.copy(ROOT / file, root)
    git(root, "init", "--quiet")
    git(root, "commit", "--no-gpg-sign", "--allow-empty", "--message=Begin")
    build_sql.freeze(root)
    git(root, "add", "--all")
    git(root, "commit", "--no-gpg-sign", "--message=Freeze")
    git(root, "branch", "frozen")
    return root


@pytest.fixture
def root(released):
    git(released, "reset", "--hard", "frozen")
    git(released, "update-ref", "-d", TAG)
    git(released, "clean", "-fd")
    return released


def run(root, *arguments):
    return open_release.main(["--root", str(root), *arguments])


def test_the_opened_release_can_be_built_and_frozen(root):
    assert run(root) == 0

    build_sql.write(root)
    build_sql.freeze(root)
    assert f"return '{OPENED}'" in (root / f"migrations/releases/{OPENED}/changes.sql").read_text()
    revision = runpy.run_path(root / f"migrations/versions/{OPENED}_package_0_{NEW}.py")
    assert (revision["revision"], revision["down_revision"]) == (OPENED, FROZEN)
    django = root / f"python/pgq_sql/django/migrations/{OPENED}_package_0_{NEW}.py"
    assert f'("pgq_sql", "{FROZEN}_package_0_{OLD}")' in django.read_text()
    project = tomllib.loads((root / "pyproject.toml").read_text())["project"]
    assert project["version"] == f"0.{NEW}.0"


def test_the_frozen_release_becomes_the_previous_one(root):
    assert run(root) == 0

    commits = runpy.run_path(root / "bench/harness/baseline.py")["COMMITS"]
    assert commits[FROZEN] == git(root, "rev-parse", "--short=8", "HEAD")
    oldest_client = (root / "sql/functions/interface/min_client_version.sql").read_text()
    assert f"return '0.{OLD}.0'" in oldest_client


def test_the_pages_on_upgrades_get_the_new_numbers(root):
    assert run(root) == 0

    upgrade = (root / "docs/howto/upgrade.md").read_text()
    assert f" = {OPENED}\n" in upgrade
    assert f"--downgrade --to {FROZEN}\n" in upgrade
    downgrades = (root / "docs/reference/compatibility.md").read_text()
    assert f"| {FROZEN} | | None |\n| {OLD - 1:04} |" in downgrades


@pytest.mark.parametrize("released_as", ["frozen", TAG])
def test_a_contributors_commit_is_not_taken_for_the_release(root, released_as):
    for subject in ("Measure", "Contribute"):
        git(root, "commit", "--no-gpg-sign", "--allow-empty", f"--message={subject}")
    if released_as == TAG:
        git(root, "update-ref", TAG, "HEAD^")

    assert (run(root, "--if-frozen"), run(root, "--if-frozen")) == (0, 0)

    assert build_sql.current(root) == OPENED
    commits = runpy.run_path(root / "bench/harness/baseline.py")["COMMITS"]
    assert commits[FROZEN] == git(root, "rev-parse", "--short=8", released_as)


def test_only_one_release_is_open(root, capsys):
    assert (run(root), run(root)) == (0, 1)

    assert f"release {OPENED} is still open" in capsys.readouterr().err


@pytest.mark.parametrize("commit", ["HEAD^", "unknown"])
def test_the_commit_must_have_the_frozen_release(root, capsys, commit):
    assert run(root, commit) == 1

    assert f"{commit} is not a commit in which release {FROZEN}" in capsys.readouterr().err
    assert git(root, "status", "--short") == ""


def test_an_unexpected_file_stops_all_changes(root, capsys):
    (root / "docs/howto/install.md").write_text("# Install\n")

    assert run(root) == 1

    assert "docs/howto/install.md does not contain" in capsys.readouterr().err
    assert git(root, "status", "--short") == "M docs/howto/install.md"
