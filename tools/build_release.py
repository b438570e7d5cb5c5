"""Build the wheel and the source archive of a release for PyPI.

The build uses a temporary clone of HEAD, so the working tree does not change. In the clone, the
README's relative links lead to the tag on GitHub, and the metadata has the repository's URL.
"""

from __future__ import annotations

import argparse
import posixpath
import subprocess
import sys
import tomllib
from collections.abc import Sequence
from html.parser import HTMLParser
from pathlib import Path
from tempfile import TemporaryDirectory
from urllib.parse import urlsplit

from markdown_it import MarkdownIt

import build_sql
from build_sql import BuildError

PROJECT_URLS = """
[project.urls]
Source = "{repository}"
Documentation = "{repository}/blob/{tag}/docs/README.md"
Changelog = "{repository}/blob/{tag}/CHANGELOG.md"
"""


class _RelativeTargets(HTMLParser):
    """Collects the targets of the relative links and images in a Markdown text."""

    def __init__(self, markdown: str) -> None:
        super().__init__()
        self.links: set[str] = set()
        self.images: set[str] = set()
        self.feed(MarkdownIt().enable("table").render(markdown))

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        for name, value in attrs:
            if name in ("href", "src") and value and _is_relative(value):
                (self.images if tag == "img" else self.links).add(value)


def _is_relative(target: str) -> bool:
    url = urlsplit(target)
    return bool(url.path) and not url.scheme and not url.netloc


def with_absolute_links(readme: str, repository: str, tag: str) -> str:
    """Return the README with links and images that lead to the files of the tag."""
    found = _RelativeTargets(readme)
    # Under `blob`, GitHub serves a page that shows the file. An image needs the file itself.
    for view, targets in (("raw", found.images), ("blob", found.links)):
        for target in targets:
            path = posixpath.normpath(target).lstrip("/")
            readme = readme.replace(f"]({target})", f"]({repository}/{view}/{tag}/{path})")
    left = _RelativeTargets(readme)
    if targets := left.links | left.images:
        raise BuildError(f"README.md: write these as [text](path): {', '.join(sorted(targets))}")
    return readme


def check(root: Path, tag: str) -> None:
    """Fail unless the tag has the package's version and the schema release is frozen."""
    version = tomllib.loads((root / "pyproject.toml").read_text("utf-8"))["project"]["version"]
    if tag != f"v{version}":
        raise BuildError(f"the tag is {tag}, but package {version} needs the tag v{version}")
    if not build_sql.is_frozen(root):
        release = build_sql.current(root)
        raise BuildError(f"schema release {release} is not frozen. Run `make freeze`, and commit")
    build_sql.check(root)


def prepare(root: Path, clone: Path, repository: str, tag: str) -> None:
    """Clone HEAD, check it, and give its README and its metadata the URLs of the release."""
    command = ["git", "-c", "advice.detachedHead=false", "clone", "--quiet", str(root), str(clone)]
    subprocess.run(command, check=True)
    check(clone, tag)
    readme = clone / "README.md"
    readme.write_text(with_absolute_links(readme.read_text("utf-8"), repository, tag), "utf-8")
    with (clone / "pyproject.toml").open("a", encoding="utf-8") as project:
        project.write(PROJECT_URLS.format(repository=repository, tag=tag))


def _repository_url(text: str) -> str:
    url = urlsplit(text)
    if url.scheme != "https" or not url.netloc:
        raise argparse.ArgumentTypeError(f"{text} is not an https URL")
    return text.rstrip("/").removesuffix(".git")


def main(arguments: Sequence[str] | None = None) -> int:
    """Run from the command line."""
    assert __doc__
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("tag", help="v and the package's version")
    parser.add_argument("repository", type=_repository_url, help="the repository's URL")
    parser.add_argument("--root", type=Path, default=build_sql.ROOT, help="the source tree")
    options = parser.parse_args(arguments)
    with TemporaryDirectory() as clone:
        try:
            prepare(options.root, Path(clone), options.repository, options.tag)
        except BuildError as error:
            print(error, file=sys.stderr)
            return 1
        command = [sys.executable, "-m", "build", "--outdir", str(options.root / "dist"), clone]
        return subprocess.run(command, check=False).returncode


if __name__ == "__main__":
    sys.exit(main())
