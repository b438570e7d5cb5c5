"""Parses durations in the usual notations of PostgreSQL's interval type."""

import re
from datetime import timedelta
from decimal import Decimal

_SECONDS = {
    name: Decimal(seconds)
    for names, seconds in (
        ("us usec usecs usecond useconds microsecond microseconds", "0.000001"),
        ("ms msec msecs msecond mseconds millisecond milliseconds", "0.001"),
        ("s sec secs second seconds", 1),
        ("m min mins minute minutes", 60),
        ("h hr hrs hour hours", 3600),
        ("d day days", 86_400),
        ("w week weeks", 604_800),
    )
    for name in names.split()
}

_NUMBER = r"(?:[0-9]+(?:\.[0-9]*)?|\.[0-9]+)"
_PART = re.compile(rf"([+-]?{_NUMBER}) ?([a-z]+),? ?")
_CLOCK = re.compile(r"(?:^| )([+-]?)([0-9]+):([0-5][0-9]):([0-5][0-9](?:\.[0-9]+)?)$")
# An M before the T is a month, so only these units may precede it.
_ISO = re.compile(rf"^p((?:{_NUMBER}[wd])*)(?:t((?:{_NUMBER}[hms])+))?$")


def parse_duration(text: str) -> timedelta:
    """Parse `1h30m`, `7 days`, `PT5M`, `00:05:00`, `0`, or `infinity` as `timedelta.max`.

    Raise ValueError, with a message for the user, if the text is invalid or ambiguous.
    """
    plain = " ".join(text.lower().split())
    if plain in ("infinity", "forever"):
        return timedelta.max
    if re.fullmatch(_NUMBER, plain):
        if Decimal(plain):
            raise ValueError(f"{text} is ambiguous: write {plain}s or {plain}m")
        return timedelta(0)
    plain = _CLOCK.sub(r" \1\2h\1\3m\1\4s", _ISO.sub(r"\1\2", plain)).lstrip()
    parts = _PART.findall(plain)
    is_known = parts and not _PART.sub("", plain) and all(unit in _SECONDS for _, unit in parts)
    # 5M could mean minutes or months.
    if not is_known or re.fullmatch(rf"{_NUMBER}\s*M", text.strip()):
        raise ValueError(
            f"{text} is not a duration such as 500ms, 1.5h, 1h30m, '7 days', PT5M or 00:05:00"
        )
    seconds = sum(Decimal(number) * _SECONDS[unit] for number, unit in parts)
    if seconds < 0 or plain.startswith("-"):
        raise ValueError(f"{text} is negative")
    try:
        return timedelta(microseconds=round(seconds * 1_000_000))
    except OverflowError as error:
        raise ValueError(f"{text} is too long") from error
