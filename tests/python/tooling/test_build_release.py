"""tools/build_release.py accepts only a frozen release, and gives its README absolute links."""

import re
import shutil
import subprocess
import tomllib

import pytest

import build_release
import build_sql
from pgq_sql._schema._versions import PACKAGE
from support.postgres.servers import ROOT

URL = "https://example.invalid/repository"
TAG = f"v{PACKAGE}"


def git(root, *arguments):
    identity = ("-c", "user.name=test", "-c", "user.email=test@example.invalid")
    return subprocess.check_output(["git", *identity, *arguments], cwd=root, text=True)


def commit(root):
    git(root, "add", "--all")
    git(root, "commit", "--quiet", "--no-gpg-sign", "--message=test")


@pytest.fixture
def unfrozen(tmp_path):
    """A repository whose current release is open, whether or not that of the working tree is."""
    root = tmp_path / "repository"
    for name in ("migrations", "sql"):
        shutil.copytree(ROOT / name, root / name)
    for name in ("README.md", "pyproject.toml"):
        shutil.copy(ROOT / name, root)
    sums = root / build_sql.SUMS
    sums.write_text(re.sub(rf".*  {build_sql.current(root)}/.*\n", "", sums.read_text()))
    git(root, "init", "--quiet")
    commit(root)
    return root


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("[a](docs/a.md#b)", f"[a]({URL}/blob/v1/docs/a.md#b)"),
        ("[two\nlines](./LICENSE)", f"[two\nlines]({URL}/blob/v1/LICENSE)"),
        ("[![a](a.png)](a.md)", f"[![a]({URL}/raw/v1/a.png)]({URL}/blob/v1/a.md)"),
    ],
)
def test_relative_targets_lead_to_the_tag(text, expected):
    assert build_release.with_absolute_links(text, URL, "v1") == expected


@pytest.mark.parametrize(
    "text", [f"[a]({URL})", "[a](#install)", "`handlers[name](job)`", "```\nhandlers[0](job)\n```"]
)
def test_other_text_stays(text):
    assert build_release.with_absolute_links(text, URL, "v1") == text


@pytest.mark.parametrize("text", ["[a]\n\n[a]: a.md", '[a](a.md "title")', '<img src="a.md">'])
def test_a_target_that_would_stay_relative_is_an_error(text):
    with pytest.raises(build_sql.BuildError, match=r"a\.md"):
        build_release.with_absolute_links(text, URL, "v1")


@pytest.mark.lab
def test_a_wrong_tag_and_an_open_release_are_refused(unfrozen, capsys):
    for tag, error in (("v0.0.1", f"needs the tag {TAG}"), (TAG, "is not frozen")):
        assert build_release.main([tag, URL, f"--root={unfrozen}"]) == 1
        assert error in capsys.readouterr().err
    assert not (unfrozen / "dist").exists()


@pytest.mark.lab
def test_a_frozen_release_gets_its_urls_only_in_the_clone(unfrozen, tmp_path):
    build_sql.freeze(unfrozen)
    commit(unfrozen)
    clone = tmp_path / "clone"
    build_release.prepare(unfrozen, clone, URL, TAG)
    readme = (clone / "README.md").read_text()
    assert f"]({URL}/raw/{TAG}/docs/dashboard.png)" in readme
    assert f"]({URL}/blob/{TAG}/CHANGELOG.md)" in readme
    assert tomllib.loads((clone / "pyproject.toml").read_text())["project"]["urls"]["Source"] == URL
    assert git(unfrozen, "status", "--porcelain") == ""
