"""Task modules that run both on Celery and on `pgq_sql.celery`."""
