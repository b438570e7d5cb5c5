"""What all pages use: queries, formats, templates and the outcomes of actions."""
