"""An application reads a result of `apply` that it pickled while it ran package 0.6."""

import base64
import pickle

STORED = """
gASVowAAAAAAAACMFXBncV9zcWwuY2VsZXJ5LnJlc3VsdJSMC0VhZ2VyUmVzdWx0lJOUKYGUfZQojAJpZJSMJGZhNWIwODc1
LTg0MDEtNDQ5YS1iZTczLWI0OGVlMzMzMmVjZZSMB3Rhc2tfaWSUaAaMBl90YXNrc5ROjARfam9ilE6MC19pc19pZ25vcmVk
lImMCF9vdXRjb21llIwHU1VDQ0VTU5RLBYaUdWIu
"""

handle = pickle.loads(base64.b64decode(STORED))
assert (handle.state, handle.ready(), handle.get()) == ("SUCCESS", True, 5)
