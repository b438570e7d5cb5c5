"""The same application in each task library. `App` in __main__.py describes the modules."""
