"""The `pgq demo` command."""

from .cli._commands.demo import demo

__all__ = ["demo"]
