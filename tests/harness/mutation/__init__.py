"""Mutation testing of the SQL functions."""
