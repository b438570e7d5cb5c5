"""`migrate --skip-checks` creates the queues of the tasks that only the URLconf imports."""

import pytest

URLS = """
from pgq_sql.django import tasks

tasks.task("receive", queue={!r})(lambda: None)
urlpatterns = []
"""


@pytest.mark.parametrize(
    ("urls", "expected"),
    [
        (URLS.format("hooks"), "Created queue hooks"),
        (URLS.format("not * valid"), "were not created: CommandError"),
        ("import no_such_package", "were not created: ModuleNotFoundError"),
    ],
    ids=["valid", "invalid queue", "failing import"],
)
def test_migrate_succeeds_whatever_the_urlconf_does(project, urls, expected):
    project.write("settings.py", 'ROOT_URLCONF = "urls"\nPGQ = {"QUEUES": {"mail": {}}}')
    project.write("urls.py", urls)
    done = project.manage("migrate", "--skip-checks")
    assert "Created queue mail" in done.stdout
    assert expected in done.stdout + done.stderr
