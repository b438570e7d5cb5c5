"""What commands read: options, their values, files, stdin and the application's modules."""
