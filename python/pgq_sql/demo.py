"""The `pgq demo` command."""

from .cli._demo import demo

__all__ = ["demo"]
