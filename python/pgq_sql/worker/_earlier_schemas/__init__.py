"""What a worker does if the schema, or the role's grants, are those of an earlier release."""
