"""Replaces the old names of private modules in Python source, including programs in strings."""

import re

# A name that is followed by "(" is a SQL function, and some have the name of a module.
REFERENCE = re.compile(
    r"\bfrom (?P<module>pgq_sql[\w.]*) import (?P<names>\([^)]*\)|\w(?:[\w ,]*\w)?)"
    r"|\b(?!pgq_sql\.\w+\()pgq_sql(?:\.\w+)+"
)


def rewrite(source, renamed):
    """Return the source with the new names. The line numbers and the imported names stay."""

    def replace(match):
        if match["module"] is None:
            return _new_name(match[0], renamed)
        imports, changed = [], False
        for name, alias in re.findall(r"(\w+)(?: as (\w+))?", re.sub("#.*", "", match["names"])):
            old = f"{match['module']}.{name}"
            new = _new_name(old, renamed)
            changed |= new != old
            module, _, last = new.rpartition(".")
            imports.append(f"from {module} import {last} as {alias or name}")
        return "; ".join(imports) + "\n" * match[0].count("\n") if changed else match[0]

    return REFERENCE.sub(replace, source)


def _new_name(name, renamed):
    prefixes = [old for old in renamed if f"{name}.".startswith(f"{old}.")]
    if not prefixes:
        return name
    longest = max(prefixes, key=len)
    return renamed[longest] + name.removeprefix(longest)
