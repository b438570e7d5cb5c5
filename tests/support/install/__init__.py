"""Installs, upgrades and restores the schema, also that of earlier releases."""
