"""Incidents in which a release changes the tasks. Each returns whether the manual holds."""

import re

from lab.week.incidents import begin
from support.pages import text_of


def rollback_of_task(stage):
    steps = text_of(stage.setup.rollback_steps)
    suspend, resume = re.findall(r"(?m)^ +`(pgq .*)`$", steps)
    stage.deploy(receipt="new")
    assert stage.evaluate("app.send_receipt.enqueue(1, language='de')"), stage.output()

    stage.command(suspend)
    stage.stop(begin(stage, "later", receipt="old"))

    stage.deploy(receipt="new")
    stage.worker()
    stage.command(resume)
    return stage.until(stage.is_empty) and stage.count("receipt_de") == 1


def changed_files(stage):
    worker = begin(stage, "hang", "later", receipt="old")
    stage.deploy(receipt=None)
    _replace_child(stage, worker)
    is_explained = "files may have changed" in stage.output()
    stage.worker()
    return is_explained and stage.until(stage.is_empty) and stage.count("done_later") == 1


def switched_symlink(stage):
    stage.working_directory = current = stage.folder / "current"
    current.symlink_to(stage.folder)
    worker = begin(stage, "hang", "later")

    (new := stage.folder / "new").mkdir()
    (new / "app.py").write_text("raise RuntimeError('this is the new release')")
    current.unlink()
    current.symlink_to(new)
    _replace_child(stage, worker)
    return stage.count("done_later") == 1


def _replace_child(stage, worker):
    """Cancel the job that hangs, and wait until a new child runs a job or stops the worker."""
    stage.sql(f"select pgq_sql.cancel({stage.job_id('hang')})")
    assert stage.wait(lambda: stage.count("done_later") or not worker.is_alive()), stage.output()


RELEASES = {
    "rollback of a task": rollback_of_task,
    "changed files": changed_files,
    "switched symlink": switched_symlink,
}
