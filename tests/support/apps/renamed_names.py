"""Runs a program as if its libraries had renamed some names: `renamed_names.py CODE PACKAGE:NAME…`.

It exits with an error if the program has imported no module that has one of the names.
"""

import re
import sys
from importlib.machinery import SourceFileLoader

program, *names = sys.argv[1:]
unused = set(names)
get_code = SourceFileLoader.get_code


def get_renamed_code(loader, module):
    source = original = loader.get_data(loader.path)
    for one in names:
        package, name = one.split(":")
        if module.startswith(package):
            source, count = re.subn(rf"\b{name}\b".encode(), rb"\g<0>renamed__", source)
            if count:
                unused.discard(one)
    return get_code(loader, module) if source == original else compile(source, loader.path, "exec")


SourceFileLoader.get_code = get_renamed_code
exec(program, {"__name__": "__main__"})
assert not unused, unused
