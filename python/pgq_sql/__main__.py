"""The entry point of `pgq` and of `python -m pgq_sql`."""


def main() -> None:
    """Run the command."""
    # Each child process of a worker imports the script `pgq`, but needs no command line.
    from . import cli

    cli.main()


if __name__ == "__main__":
    main()
