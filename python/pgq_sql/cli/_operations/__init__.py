"""Work that the commands of several modules share."""
