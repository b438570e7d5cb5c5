"""Reads from the text of an error what an earlier schema does not state in a field.

The text of a released schema never changes, so matching it is safe. A router passes on only the
text of a shard's errors, so `_fields_from_text` also serves a router of any release.
"""
