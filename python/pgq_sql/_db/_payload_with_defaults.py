"""The value of `Failure.arguments`, which the worker's steps accept as a plain dict."""

from collections.abc import Mapping


class PayloadWithDefaults(dict[str, object]):
    """Equals a job's payload, but a subscript also finds the defaults that the payload omits."""

    defaults: Mapping[str, object] = {}

    def __missing__(self, name: str) -> object:
        return self.defaults[name]

    def __reduce__(self) -> tuple[object, ...]:
        """Pickle a plain dict, which a process without this package can load."""
        return dict, (dict(self),)
