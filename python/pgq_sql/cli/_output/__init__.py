"""What commands print: values and tables on stdout, and messages on stderr."""
