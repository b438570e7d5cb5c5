"""The first section of the Django page works as it is written."""

import re
import shlex

from support.integrations.django_project import Project
from support.postgres.servers import ROOT


def test_start(tmp_path, empty_database):
    page = (ROOT / "docs/howto/django.md").read_text()
    section = page.split("\n## ")[1]
    project = Project(tmp_path, empty_database)
    project.write("settings.py", 'INSTALLED_APPS = ["shop"]\n')
    for path, text in re.findall(r"```python\n# (\S+)\n(.*?)```", section, re.DOTALL):
        project.write(path, text)
    (commands,) = re.findall(r"```sh\n(.*?)```", section, re.DOTALL)

    for line in commands.splitlines():
        _python, script, *arguments = shlex.split(line)
        worker = project.run(tmp_path / script, *arguments)

    assert worker.stdout.count("Hello, world") == 1
