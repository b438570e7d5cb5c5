"""Sphinx's settings for the site that tools/build_docs.py builds."""

import json
import shutil
from pathlib import Path
from typing import Any

from docutils import nodes
from pygments.lexers.special import TextLexer
from sphinx.application import Sphinx
from sphinx.transforms import SphinxTransform

HERE = Path(__file__).parent
MERMAID = HERE / "node_modules" / "@mermaid-js" / "tiny"

project = html_title = "pgq_sql"
root_doc = "README"
extensions = ["myst_parser"]
html_theme = "furo"
html_static_path = ["static"]
html_css_files = ["code.css", "diagrams.css"]
html_copy_source = html_show_copyright = html_use_index = False

# Read the pages as GitHub does.
myst_heading_anchors = 6
myst_disable_syntax = ["myst_block_break", "myst_line_comment", "myst_role", "myst_target"]
smartquotes = False
highlight_language = "text"
# Pygments does not know all of PostgreSQL's syntax, and highlights the rest of such a block.
suppress_warnings = ["misc.highlighting_failure"]


class GitHubAnchors(SphinxTransform):
    """Makes GitHub's anchor the only id of a section, so a link to any other id fails."""

    default_priority = 699  # before MyST adds its anchors and resolves the links within a page

    def apply(self, **_: Any) -> None:
        """Replace the ids that docutils has assigned."""
        slugs = self.env.metadata[self.env.docname].get("myst_slugs", {})
        for section in self.document.findall(nodes.section):
            for old in section["ids"]:
                if self.document.ids.get(old) is section:
                    del self.document.ids[old]
            slug = section["slug"]
            line, _id, title = slugs[slug]
            section["ids"], slugs[slug] = [slug], (line, slug, title)
            self.document.ids[slug] = section
            for name in section["names"]:
                self.document.nameids[name] = slug


def collapse_navigation(_app: Sphinx, _page: str, _template: str, context: Any, _tree: Any) -> None:
    """Keep Furo from copying every heading of the manual for each page's list of titles."""
    toctree = context["toctree"]
    context["toctree"] = lambda **options: toctree(**{**options, "collapse": True})


def guide_headings(app: Sphinx) -> dict[str, list[str]]:
    """Return the headings of each guide, which ranking.js compares with the query."""
    return {
        page: [title.astext() for title in app.env.get_doctree(page).findall(nodes.title)]
        for page in sorted(app.env.found_docs)
        if page.startswith("docs/howto/")
    }


def add_scripts(app: Sphinx, page: str, _template: str, _context: Any, tree: Any) -> None:
    """Load each script only on the pages that need it."""
    if page == "search":
        app.add_js_file(None, body=f"const guideHeadings = {json.dumps(guide_headings(app))};")
        app.add_js_file("ranking.js", loading_method="defer")
    blocks = tree.findall(nodes.literal_block) if tree else ()
    if MERMAID.exists() and any(block.get("language") == "mermaid" for block in blocks):
        app.add_js_file("mermaid/mermaid.tiny.js", loading_method="defer")
        app.add_js_file("diagrams.js", loading_method="defer")


def copy_mermaid(app: Sphinx) -> None:
    """Make Mermaid and its licenses part of the site, which loads nothing from another host."""
    if MERMAID.exists():
        target = app.outdir / "_static" / "mermaid"
        target.mkdir(parents=True, exist_ok=True)
        for name in ("dist/mermaid.tiny.js", "LICENSE", "THIRD_PARTY_NOTICES"):
            shutil.copy(MERMAID / name, target)


def setup(app: Sphinx) -> None:
    """Register the hooks. A diagram is a block of text until diagrams.js draws it."""
    app.add_transform(GitHubAnchors)
    app.connect("builder-inited", copy_mermaid)
    app.connect("html-page-context", collapse_navigation, priority=400)
    app.connect("html-page-context", add_scripts)
    app.add_lexer("mermaid", TextLexer)
