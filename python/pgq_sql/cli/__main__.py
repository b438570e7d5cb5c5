"""Entry point of `python -m pgq_sql.cli`."""

from . import main

if __name__ == "__main__":
    main()
