"""Sphinx's settings for the site that tools/build_docs.py builds."""

from typing import Any

from docutils import nodes
from pygments.lexers.special import TextLexer
from sphinx.application import Sphinx
from sphinx.transforms import SphinxTransform

project = html_title = "pgq_sql"
root_doc = "README"
extensions = ["myst_parser"]
html_theme = "furo"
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


def setup(app: Sphinx) -> None:
    """Register the hooks, and show diagrams as text: Mermaid would load from another host."""
    app.add_transform(GitHubAnchors)
    app.connect("html-page-context", collapse_navigation, priority=400)
    app.add_lexer("mermaid", TextLexer)
