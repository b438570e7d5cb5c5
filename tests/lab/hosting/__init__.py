"""The applications and web servers of the experiment `servers`."""
