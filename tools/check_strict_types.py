"""Check an application with strict pyright, in an environment that lacks SQLAlchemy."""

import subprocess
import sys
import sysconfig
import tempfile
import venv
from pathlib import Path

PACKAGE = Path(__file__).resolve().parents[1] / "python/pgq_sql"

APPLICATION = """# pyright: strict
from pgq_sql import AsyncClient, Client
from pgq_sql.tasks import Tasks, current_job
from pgq_sql.testing import drain

client = Client()
tasks = Tasks(client, headers=lambda: {"tenant": 1})

@tasks.task()
def double(n: int) -> int:
    return current_job().step("double", lambda: 2 * n)

async def view() -> None:
    await AsyncClient().enqueue("default")
    await double.job(1).async_cancel()

double.using(priority=1).enqueue(1).cancel()
client.schedule("daily", double.prepare(1), cron="@daily")
drain(client, tasks)
"""


def main() -> int:
    """Return the exit code of pyright."""
    with tempfile.TemporaryDirectory() as name:
        project = Path(name)
        venv.create(project / "env", symlinks=True)
        (packages,) = project.glob("env/lib/*/site-packages")
        (packages / "pgq_sql").symlink_to(PACKAGE)
        for installed in Path(sysconfig.get_path("purelib")).iterdir():
            if not installed.name.lower().startswith(("sqlalchemy", "pgq_sql")):
                (packages / installed.name).symlink_to(installed)
        (project / "app.py").write_text(APPLICATION, "utf-8")
        python = project / "env/bin/python"
        command = [sys.executable, "-m", "pyright", "--pythonpath", str(python), "app.py"]
        return subprocess.run(command, cwd=project, check=False).returncode


if __name__ == "__main__":
    sys.exit(main())
