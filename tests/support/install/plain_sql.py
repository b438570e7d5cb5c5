"""The current release's files for migration tools. sql/plain gets them only at its freeze."""

from functools import cache

import build_plain_sql
from support.install.upgrade import PREVIOUS


@cache
def _files():
    return build_plain_sql.release_files()


def install():
    return _files()["install.sql"]


def upgrade():
    return _files()[f"upgrade_from_{PREVIOUS}.sql"]
