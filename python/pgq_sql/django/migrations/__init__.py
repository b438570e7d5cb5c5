"""One migration for each schema release. The number in its name selects the release."""
