"""The entry pages print the set-up that the lab stages its incidents against."""

import re

import pytest

from support.pages import text_of

PAGES = [
    "README.md",
    "docs/start/python.md",
    *(f"docs/howto/{name}.md" for name in ("production", "django", "fastapi", "flask")),
]


@pytest.mark.parametrize("page", PAGES)
def test_the_task_has_a_timeout_and_the_worker_needs_no_option(page):
    text = text_of(page)
    command = re.search(r"pgq worker[^`\n]*", text)[0]

    assert "timeout=" in re.search(r"@tasks\.task.*", text)[0]
    assert set(re.findall(r"--[\w-]+", command)) <= {"--until-idle", "--concurrency"}
