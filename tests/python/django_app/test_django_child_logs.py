"""Child processes log as the setting `LOGGING` says."""

SETTINGS = """
    LOGGING = {
        "version": 1,
        "formatters": {"own": {"format": "%(processName)s %(message)s"}},
        "handlers": {
            "console": {"class": "logging.StreamHandler", "formatter": "own"},
            "file": {"class": "logging.handlers.RotatingFileHandler", "filename": LOG_FILE},
        },
        "loggers": {"shop": {"handlers": ["console", "file"], "level": "INFO"}},
    }
"""
TASKS = """
    import logging
    from pgq_sql.django import tasks

    @tasks.task
    def ship() -> None:
        logging.getLogger("shop").info("shipped")
"""


def test_each_log_handler_gets_the_record_once(project, tmp_path):
    file = tmp_path / "shop.log"
    project.write("settings.py", SETTINGS.replace("LOG_FILE", repr(str(file))))
    project.write("shop/tasks.py", TASKS)
    project.script("""
        from shop.tasks import ship, tasks

        tasks.create_queues()
        ship.enqueue()
    """)
    done = project.manage("pgq", "worker", "--until-idle", "--processes=1")
    assert [one for one in done.stderr.splitlines() if "shipped" in one] == ["pgq-handler shipped"]
    assert file.read_text() == "shipped\n"
