"""The server, contenders and load generators that scenarios share."""
