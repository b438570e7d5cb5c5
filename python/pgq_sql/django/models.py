"""The app has no models. Django sends the migration signals only to apps with this module."""
