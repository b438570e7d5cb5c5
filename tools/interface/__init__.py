"""Describe the public interface of the imported package and of a schema named pgq_sql.

Each module describes one part. The modules use public names and observe behaviour, so that they
give the same description after the package has been restructured.
"""
