"""Converts typed values to and from JSON for tasks and steps. `_plain` needs no pydantic.

The modules read a model's `__pydantic_fields__`, `__pydantic_fields_set__` and
`__pydantic_extra__`, because a class variable of the model can hide their `model_` forms.
"""
