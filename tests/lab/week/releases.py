"""Incidents in which a release changes the tasks. Each returns whether the manual holds."""

import re

from lab.week.incidents import begin
from support.pages import text_of


def rollback_of_task(stage):
    steps = text_of("docs/howto/production.md#Roll back")
    suspend, resume = re.findall(r"(?m)^ +`(pgq .*)`$", steps)
    stage.deploy(receipt="new")
    assert stage.evaluate("app.send_receipt.enqueue(1, language='de')"), stage.output()

    stage.command(suspend)
    stage.stop(begin(stage, "later", receipt="old"))

    stage.deploy(receipt="new")
    stage.worker()
    stage.command(resume)
    return stage.until(stage.is_empty) and stage.count("receipt_de") == 1


RELEASES = {"rollback of a task": rollback_of_task}
