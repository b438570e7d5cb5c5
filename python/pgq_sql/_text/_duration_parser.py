"""Parses durations in the notations of PostgreSQL's interval type."""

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
_CALENDAR = re.compile(r"mo|(?:mon|month|yr|year|dec|decade)s?|y|centur(?:y|ies)")

_NUMBER = r"(?:[0-9]+(?:\.[0-9]*)?|\.[0-9]+)"
_PART = re.compile(rf"([+-]?) ?({_NUMBER}) ?([a-z]+),? ?")
_CLOCK = re.compile(
    r"(?:^([0-9]+) |^| )([+-]?)([0-9]+):([0-5]?[0-9])(?::([0-5]?[0-9]|60))?(\.[0-9]+)?(?: |$)"
)
_ISO_UNITS = ("y", "mon", "w", "d", "h", "m", "s")
_ISO = (
    "p{}{}{}{}(?:t{}{}{})?".format(*(f"(?:(-?{_NUMBER}){unit[0]})?" for unit in _ISO_UNITS)),
    rf"p(?:([0-9]+)-([0-9]+)-()([0-9]+))?(?:t([0-9]+):([0-9]+):({_NUMBER}))?",
    r"p(?:([0-9]{4})([0-9]{2})()([0-9]{2}))?(?:t([0-9]{2})([0-9]{2})([0-9]{2}))?",
)


def parse_duration(text: str) -> timedelta:
    """Parse `1h30m`, `7 days`, `PT5M`, `00:05:00`, `0`, or `infinity` as `timedelta.max`.

    Raise ValueError, with a message for the user, if the text is invalid or ambiguous.
    """
    plain = " ".join(text.strip().removeprefix("@").split())
    if plain.lower() in ("infinity", "+infinity", "forever"):
        return timedelta.max
    if re.fullmatch(r"[+-]?0+(\.0*)?", plain):
        return timedelta(0)
    if readings := _readings(plain):
        raise ValueError(f"{text} is ambiguous: write {readings}")
    plain = _with_units(plain.lower())
    parts = _PART.findall(plain)
    rest = _PART.sub("", plain)
    seconds = Decimal(0)
    for sign, number, unit in parts:
        if unit in _SECONDS:
            seconds += Decimal(sign + number) * _SECONDS[unit]
        elif not _CALENDAR.fullmatch(unit):
            rest += unit
        elif Decimal(number):
            raise ValueError(
                f"{text} is ambiguous, because months and years vary in length: write 30d or 365d"
            )
    if seconds < 0 or plain.startswith("-") or rest == "ago":
        raise ValueError(f"{text} is negative")
    if rest or not parts:
        raise ValueError(
            f"{text} is not a duration such as 500ms, 1h30m, '7 days', PT5M or 00:05:00"
        )
    try:
        return timedelta(microseconds=round(seconds * 1_000_000))
    except OverflowError as error:
        raise ValueError(f"{text} is too long") from error


def _readings(text: str) -> str | None:
    """Return the possible meanings of an ambiguous duration."""
    if re.fullmatch(_NUMBER, text):
        return f"{text}s or {text}m"
    if found := re.fullmatch(r"([0-9]+):([0-9]+)", text):
        return found.expand(r"\1h\2m or \1m\2s")
    if re.fullmatch(r"[0-9]+ ?h ?[0-9]+", text):
        return f"{text}m".replace(" ", "")
    if found := re.fullmatch(rf"({_NUMBER}) ?M", text):
        return f"{found[1]}min or {Decimal(found[1]) * 30}d"
    if (found := re.fullmatch(r"([0-9]+),([0-9]+) ?([a-z]+)", text)) and found[3] in _SECONDS:
        return found.expand(r"\1.\2\3 or \1\2\3")
    return None


def _with_units(text: str) -> str:
    """Rewrite the ISO 8601 and `hh:mm:ss` notations as numbers with units."""
    for pattern in _ISO:
        if found := re.fullmatch(pattern, text):
            pairs = zip(found.groups(), _ISO_UNITS, strict=True)
            return "".join(number + unit for number, unit in pairs if number)
    if found := _CLOCK.search(text):
        days, sign, hours, minutes, seconds, fraction = found.groups("")
        if fraction and not seconds:
            hours, minutes, seconds = "0", hours, minutes
        clock = f"{sign}{hours}h{sign}{minutes}m{sign}{seconds or 0}{fraction}s"
        return f"{text[: found.start()]} {days and days + 'd'}{clock}{text[found.end() :]}".strip()
    return text
