"""The site's build accepts the links that work on GitHub, and reports the others."""

import re

from build_docs import build

PAGES = {
    "README.md": "# Project\n\n[Index](docs/README.md)\n",
    "CHANGELOG.md": "# Changes\n\n## 0.3.0\n",
    "docs/README.md": "# Index\n\n## Guides\n\n[Guide](guide.md)\n",
    "docs/guide.md": "# Guide\n\n## `get_job`\n\n## Limits\n\n## Limits\n\n",
    "sql/job.sql": "select 'the source';\n",
}


def built(root, links, others=()):
    files = {**PAGES, **dict(others), "docs/guide.md": PAGES["docs/guide.md"] + "\n\n".join(links)}
    for name, text in files.items():
        (root / name).parent.mkdir(exist_ok=True)
        (root / name).write_text(text)
    return build(root, root / "site")


def test_links_lead_to_pages_with_githubs_anchors(tmp_path):
    targets = {
        "#get_job": "#get_job",
        "#limits-1": "#limits-1",
        "../CHANGELOG.md#030": "../CHANGELOG.html#030",
        "../sql/job.sql": "../sql/job.sql.html",
        "../sql/": "../sql.html",
    }
    assert built(tmp_path, [f"[link]({target})" for target in targets]) == []
    page = (tmp_path / "site/docs/guide.html").read_text()
    assert re.findall(r'href="([^"]+)">(?:<span[^>]*>)?link<', page) == list(targets.values())
    assert re.findall(r'<section id="(.*?)"', page) == ["guide", "get_job", "limits", "limits-1"]
    assert "the source" in (tmp_path / "site/sql/job.sql.html").read_text()
    home = (tmp_path / "site/index.html").read_text()
    assert 'href="docs/index-guides.html"' in home
    assert 'href="docs/guide.html"' not in home
    assert 'href="guide.html"' in (tmp_path / "site/docs/index-guides.html").read_text()


def test_broken_links_and_unlisted_pages_are_reported(tmp_path):
    broken = ["gone.md", "../sql/gone.sql", "../CHANGELOG", "#get-job", "README.md#absent"]
    problems = built(tmp_path, [f"[link]({one})" for one in broken], {"docs/new.md": "# New\n"})
    assert "docs/README.md: no link to docs/new.md" in problems
    for name in ("docs/gone.md", "sql/gone.sql", "CHANGELOG"):
        assert f"docs/guide.md: broken link to {name}" in problems
    for anchor in ("get-job", "absent"):
        assert any(line.startswith("docs/guide.md") and anchor in line for line in problems)
