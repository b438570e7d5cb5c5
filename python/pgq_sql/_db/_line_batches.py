"""Limits the bytes in each fetch from a cursor over lines of any length.

FETCH counts only rows, and the length of the next lines is unknown. The query therefore adds null
rows after a long line, in proportion to its length. A fetch then returns at most
`FETCH_ROWS * BYTES_PER_ROW` bytes besides its last line.

psycopg's `cursor.stream()` needs no null rows, but its statement runs until the reader has nearly
finished. A connection's `statement_timeout` would then cancel the export of a slow reader.
"""

FETCH_ROWS = 2000
BYTES_PER_ROW = 8192

# The lateral call forces a nested loop, which keeps the order of the lines.
_PADDED = b"""\
select case when part = 0 then line end
from (%b) lines (line), pg_catalog.generate_series(0, pg_catalog.octet_length(line) / %d) part"""


def padded(query: bytes) -> bytes:
    """Add the null rows to a query that has one text column. The reader must skip them."""
    return _PADDED % (query, BYTES_PER_ROW)
