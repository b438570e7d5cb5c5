"""The URLconf sees what a fixture sets, if the test settings leave `ROOT_URLCONF` to a fixture."""

import os
import subprocess
import sys
from pathlib import Path

from psycopg.conninfo import conninfo_to_dict

options = conninfo_to_dict(os.environ["PGQ_TEST_DSN"])
options.pop("dbname", None)
name = conninfo_to_dict(os.environ["PGQ_DSN"])["dbname"]
database = {"ENGINE": "django.db.backends.postgresql", "NAME": name, "OPTIONS": options}
FILES = {
    "settings.py": f"""
SECRET_KEY = "test"
INSTALLED_APPS = ["pgq_sql.django"]
DATABASES = {{"default": {database!r}}}
ROOT_URLCONF = None
PGQ = {{"QUEUES": {{"hooks": {{}}}}}}
""",
    "urls.py": """
import os
from django.http import HttpResponse
from django.urls import path
from pgq_sql.django import tasks

MODE = os.environ.get("SHOP_MODE", "live")

@tasks.task(queue="hooks")
def receive() -> None: ...

def hook(request):
    receive.enqueue()
    return HttpResponse(MODE)

urlpatterns = [path("hook", hook)]
""",
    "test_shop.py": """
import pytest

@pytest.fixture(autouse=True)
def sandbox(db, monkeypatch, settings):
    monkeypatch.setenv("SHOP_MODE", "sandbox")
    settings.ROOT_URLCONF = "urls"

def test_mode(client):
    assert client.post("/hook").content == b"sandbox"
""",
}

for file, text in FILES.items():
    Path(file).write_text(text)
pytest = [sys.executable, "-m", "pytest", "-c", os.devnull, "--rootdir=."]
subprocess.run([*pytest, "--ds=settings", "test_shop.py"], check=True)
