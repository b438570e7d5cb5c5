"""Build the manual as a static site in build/site, and fail on a broken link or anchor.

The pages are written for GitHub. This script copies them to a temporary folder with the
repository's layout, adds a page for each source file or folder that they link to, and runs Sphinx
with the settings in tools/site/conf.py. docs/README.md is the navigation: each of its sections
becomes a collapsed group of the sidebar.
"""

from __future__ import annotations

import os
import re
import shutil
import subprocess
import sys
from collections.abc import Iterator
from pathlib import Path
from tempfile import TemporaryDirectory
from urllib.parse import unquote, urlsplit

from markdown_it import MarkdownIt

ROOT = Path(__file__).resolve().parents[1]
INDEX = "docs/README.md"
PAGES = ("*.md", "docs/**/*.md", "[!.]*/README.md", "tests/*/README.md")
"""The Markdown files of the site, apart from those that these link to."""

LANGUAGES = {".go": "go", ".js": "js", ".mjs": "js", ".py": "python", ".sql": "sql"}
MAX_LINKED_FILES = 20
"""The files of a larger folder get no pages, because each page slows the build."""

UNLISTED = "---\norphan: true\n---\n"
UNSEARCHED = "---\norphan: true\nnosearch: true\n---\n"


def links(page: Path, text: str) -> Iterator[Path]:
    """Yield the file or folder of each relative link and image in a text of the page."""
    for block in MarkdownIt().enable("table").parse(text):
        for token in block.children or ():
            url = urlsplit(str(token.attrs.get("href") or token.attrs.get("src") or ""))
            if url.path and not url.scheme and not url.netloc:
                yield Path(os.path.normpath(page.parent / unquote(url.path)))


def groups(root: Path) -> dict[Path, str]:
    """Return each section of the index as a page, which exists only in the site."""
    index, pages = root / INDEX, {}
    for section in re.split(r"^## ", index.read_text(), flags=re.MULTILINE)[1:]:
        name = re.sub(r"\W+", "-", section.partition("\n")[0].lower())
        pages[index.with_name(f"index-{name}.md")] = "# " + section.replace("\n### ", "\n## ")
    return pages


def navigation(root: Path) -> dict[Path, list[Path]]:
    """Return the pages of each group, each where the index first links to it."""
    index = root / INDEX
    sections, seen = {}, {index, root / "README.md"}
    for group, section in groups(root).items():
        pages = [page for page in dict.fromkeys(links(index, section)) if page not in seen]
        sections[group] = [page for page in pages if page.suffix == ".md"]
        seen.update(pages)
    return sections


def subpages(page: Path) -> list[Path]:
    """Return the pages that a page links to in the folder of the same name."""
    found = dict.fromkeys(links(page, page.read_text())) if page.is_file() else {}
    return [one for one in found if one.parent == page.with_suffix("") and one.suffix == ".md"]


def toctree(root: Path, pages: list[Path]) -> str:
    """Return the directive that puts these pages below the current one in the sidebar."""
    names = "".join(f"/{page.relative_to(root).as_posix()}\n" for page in pages)
    return f"\n```{{toctree}}\n:hidden:\n\n{names}```\n"


def source_page(path: Path, title: str) -> str:
    """Return a page that shows a source file, or that lists the source files of a folder."""
    if path.is_dir():
        found = [one for one in sorted(path.rglob("*")) if one.suffix in (".md", *LANGUAGES)]
        names = [one.relative_to(path) for one in found if "node_modules" not in one.parts]
        entry = "* [`{0}`]({1}/{0})\n" if len(names) <= MAX_LINKED_FILES else "* `{0}`\n"
        body = "".join(entry.format(name, path.name) for name in names)
    else:
        body = f"~~~~~~{LANGUAGES.get(path.suffix, 'text')}\n{path.read_text()}\n~~~~~~\n"
    return f"{UNSEARCHED}# `{title}`\n\n{body}"


def stage(root: Path, folder: Path) -> list[str]:
    """Write Sphinx's sources to the folder. Return the missing files and the unlisted pages."""
    sections = navigation(root)
    listed = {root / INDEX} | {page for pages in sections.values() for page in pages}
    listed.update([one for page in listed for one in subpages(page)])
    unlisted = sorted(set(root.glob("docs/**/*.md")) - listed)
    problems = [f"{INDEX}: no link to {page.relative_to(root)}" for page in unlisted]
    pending = sorted({page for pattern in PAGES for page in root.glob(pattern)})
    for path in pending:
        name = path.relative_to(root)
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        if path.suffix in (".png", ".svg"):
            shutil.copy(path, folder / name)
            continue
        if path.suffix != ".md":
            # MyST resolves a link to `job.sql` to the page `job.sql.md`.
            text, name = source_page(path, str(name)), Path(f"{name}.md")
        elif path == root / "README.md":
            text = path.read_text() + toctree(root, [*sections, root / INDEX])
        else:
            text = ("" if path in listed else UNLISTED) + path.read_text()
            if nested := subpages(path):
                text += toctree(root, nested)
        # MyST would not resolve a link to a folder that ends with a slash.
        (folder / name).write_text(re.sub(r"(\]\([\w./-]+)/\)", r"\1)", text))
        for target in links(path, text):
            if not (target.exists() and root in target.parents):
                problems.append(f"{name}: broken link to {os.path.relpath(target, root)}")
            elif target not in pending:
                pending.append(target)
    for group, text in groups(root).items():
        page = f"---\nnosearch: true\n---\n{text}{toctree(root, sections[group])}"
        (folder / group.relative_to(root)).write_text(page)
    return problems


def build(root: Path, site: Path) -> list[str]:
    """Build the site of the repository at `root`, and return the problems found."""
    shutil.rmtree(site, ignore_errors=True)
    with TemporaryDirectory() as scratch:
        sources = Path(scratch).resolve() / "sources"
        problems = stage(root, sources)
        command = [sys.executable, "-m", "sphinx", "--quiet", "--fail-on-warning", "--no-color"]
        command += ["--jobs", "auto", "--conf-dir", str(ROOT / "tools" / "site")]
        command += ["--doctree-dir", f"{scratch}/doctrees", str(sources), str(site)]
        done = subprocess.run(command, check=False, capture_output=True, text=True)
    if done.returncode:
        problems += done.stderr.replace(f"{sources}/", "").splitlines() or ["Sphinx failed"]
    if (site / "README.html").exists():
        shutil.copy(site / "README.html", site / "index.html")
    return problems


if __name__ == "__main__":
    if found := build(ROOT, ROOT / "build" / "site"):
        sys.exit("\n".join(found))
    print("wrote build/site/index.html")
