"""The README sets no option, and the other entry pages print the set-up of the lab's incidents."""

import re

import pytest

from support.pages import code, session, text_of

PAGES = [
    "docs/start/python.md",
    *(f"docs/howto/{name}.md" for name in ("production", "django", "fastapi", "flask")),
]


def test_the_readme_sets_no_option():
    assert "=>" not in code("README.md", "sql")
    assert re.findall(r"@tasks\.task.*", code("README.md", "python")) == ["@tasks.task"]
    assert session("README.md#Python")[-1][0] == "pgq worker app:tasks"


@pytest.mark.parametrize("page", PAGES)
def test_the_task_has_a_timeout_and_the_worker_needs_no_option(page):
    text = text_of(page)
    command = re.search(r"pgq worker[^`\n]*", text)[0]

    assert "timeout=" in re.search(r"@tasks\.task.*", text)[0]
    assert set(re.findall(r"--[\w-]+", command)) <= {"--until-idle", "--concurrency"}
