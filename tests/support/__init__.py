"""Helpers that tests share. They import neither harnesses nor tests."""
