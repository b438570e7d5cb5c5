"""What all actions use: their endpoint, their confirmation and the form for limits."""
