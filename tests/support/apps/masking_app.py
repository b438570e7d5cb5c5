"""A program whose log filters get a secret only in the parent of a child process.

Each logger writes to a file with its name in the current directory. The program's first argument is
the level of the records. The argument `factory` installs a record factory.
"""

import html
import itertools
import json
import logging
import math
import os
import re
import signal
import sys
import threading
from contextvars import ContextVar
from pathlib import Path

from pgq_sql import Client, Worker
from pgq_sql.worker._process import _logs

SECRET = "hunter" + "2"
LEVEL = logging.getLevelName(sys.argv[1])
secrets, late_secrets = set(), set()
calls = itertools.count(1)
request = ContextVar("request")
local = threading.local()


def without_secrets(text):
    for secret in secrets:
        text = text.replace(secret, "***")
    return text


def mask(record):
    record.msg, record.args = without_secrets(record.getMessage()), None
    for name in ("exc_text", "token"):
        if text := getattr(record, name, None):
            setattr(record, name, without_secrets(text))
    return True


def mask_msg(record):
    record.msg = without_secrets(record.msg)
    return True


def mask_msg_if_present(record):
    if SECRET in record.msg:
        mask_msg(record)
    return True


def mask_pattern(record):
    record.msg = re.sub(r"key=\S+", "key=***", record.msg)
    return True


def mask_and_keep_args(record):
    record.msg = without_secrets(record.getMessage())
    return True


def rewrite(change):
    def apply(record):
        record.msg, record.args = change(record.getMessage()), None
        return True

    return apply


def mask_args(record):
    record.args = tuple(map(without_secrets, record.args))
    return True


def mask_nested(record):
    record.token["keys"] = list(map(without_secrets, record.token["keys"]))
    return True


def copy_message(record):
    record.token = record.getMessage().replace("key", "pass")
    return True


def add_request(record):
    record.request = request.get(None)
    return True


def prefix(record):
    record.msg = f"[{request.get(None)}] {record.msg}"
    return True


def escape(record):
    record.msg = html.escape(record.msg)
    return True


def mask_if_there_are_secrets(record):
    return not late_secrets or mask(record)


def add_request_and_mask(record):
    return add_request(record) and mask_if_there_are_secrets(record)


def add_late_masks(record):
    """Change the parent's filters while the child runs a job."""
    late_secrets.add(SECRET)
    for name in "late filter", "late filter, upper", "late filter, pin", "late filter, rechecked":
        logging.getLogger(name).addFilter(mask)
    logging.getLogger("late rejection").addFilter(has_no_secret)
    return False


def has_no_secret(record):
    return without_secrets(record.getMessage()) == record.getMessage()


def interrupt(record):
    """In the parent, signal the child which awaits this filter or the end of its call."""
    if __name__ == "__main__" and record.msg == "first":
        os.kill(record.process, signal.SIGUSR1)
    return True


class NoRepeats(logging.Filter):
    last = None

    def filter(self, record):
        last, self.last = self.last, record.msg
        return last != record.msg


class MaskingFormatter(logging.Formatter):
    def format(self, record):
        return without_secrets(super().format(record))


class ThreadFormatter(logging.Formatter):
    """Masks the secret of the job's thread, and adds its address."""

    def format(self, record):
        line = super().format(record).replace(getattr(local, "secret", "***"), "***")
        return f"{line} {getattr(local, 'address', '-')}"


class ThreadMaskingFormatter(ThreadFormatter):
    def format(self, record):
        return without_secrets(super().format(record))


class UpperThreadFormatter(ThreadFormatter):
    def format(self, record):
        return super().format(record).upper()


class AccountFormatter(MaskingFormatter):
    """Without a job, its line has a word that is also part of a secret."""

    def format(self, record):
        return f"{request.get('door')} {super().format(record)}"


class PinFormatter(logging.Formatter):
    """Masks the PIN of the job's thread. Its digits are also part of the date."""

    def format(self, record):
        return "2001-01-01 " + super().format(record).replace(getattr(local, "pin", "***"), "***")


class UpperFormatter(logging.Formatter):
    def format(self, record):
        return super().format(record).upper()


class JsonFormatter(logging.Formatter):
    def format(self, record):
        error = self.formatException(record.exc_info) if record.exc_info else record.exc_text
        return json.dumps([request.get(None), record.getMessage(), error])


class EmitsInChild(logging.Handler):
    def emit(self, record):
        with Path(record.name).open("a") as file:
            file.write(f"{record.getMessage()}\n")


def set_up(name, *filters, handler=None, formatter=logging.Formatter, field="message"):
    if handler is None:
        handler = logging.FileHandler(name)
        handler.setFormatter(formatter(f"%(request)s %({field})s"))
    handler.filters += [add_request, add_request, *filters]
    logger = logging.getLogger(name)
    logger.addHandler(handler)
    logger.setLevel(LEVEL)
    return logger


LOGGERS = [
    set_up("handler filter", mask),
    set_up("logger filter"),
    set_up("added to the logger"),
    set_up("added to the handler"),
    set_up("emits in the child", mask, handler=EmitsInChild()),
    set_up("formatter", formatter=MaskingFormatter),
    set_up("prefix", prefix, mask),
    set_up("masks msg", mask_msg),
    set_up("masks msg on the logger"),
    set_up("masks msg in the parent"),
    set_up("masks msg if present", mask_msg_if_present),
    set_up("masks a pattern on the logger"),
    set_up("masks a pattern in the parent"),
    set_up("keeps args on the logger"),
    set_up("masks args", mask_args),
    set_up("json with a context", mask, formatter=JsonFormatter),
    set_up("upper case", mask, formatter=UpperFormatter),
    set_up("copies the message", copy_message, field="token"),
    set_up("logger filter and prefix", prefix),
    set_up("rejects secrets", has_no_secret),
    set_up("requires a context", lambda _: request.get(), lambda _: request.get(None), mask),
]
for name in "logger filter", "copies the message", "logger filter and prefix":
    logging.getLogger(name).addFilter(mask)
REWRITTEN = [
    set_up("then one line", rewrite(lambda text: text.replace("\n", "\\n"))),
    set_up("then upper case", rewrite(str.upper)),
    set_up("then shortened", rewrite(lambda text: text[:-1])),
]
for logger in REWRITTEN:
    logger.addFilter(mask)
set_up("formatter fails", mask, field="missing")
set_up("nested", mask_nested, field="token")
set_up("thread and filter", mask, formatter=ThreadFormatter)
set_up("upper thread and filter", mask, formatter=UpperThreadFormatter)
set_up("pin and filter", mask, formatter=PinFormatter)
set_up("secret in the context", formatter=ThreadMaskingFormatter)
set_up("child registers", mask)
set_up("parent drops repeats")
set_up("parent samples")
set_up("escapes", escape, mask)
set_up("both register", mask)
set_up("extra", mask, field="token")
set_up("traceback", mask)
set_up("json traceback", mask, formatter=JsonFormatter)
set_up("json", formatter=JsonFormatter)
set_up("unusual secrets", formatter=MaskingFormatter)
set_up("samples", lambda _: next(calls) % 2 == 0)
set_up("signal", interrupt)
set_up("word of a secret", formatter=AccountFormatter)
set_up("factory and tail", rewrite(lambda text: text[-5:]))
LATE = [
    set_up("late secret", mask_if_there_are_secrets, formatter=ThreadFormatter),
    set_up("late secret of a context filter", add_request_and_mask, formatter=ThreadFormatter),
    set_up("late filter", formatter=ThreadFormatter),
    set_up("late filter, upper", formatter=UpperThreadFormatter),
    set_up("late filter, pin", formatter=PinFormatter),
    set_up("late rejection"),
]
set_up("late filter, rechecked", formatter=ThreadFormatter)

set_up("record factory")


def make_record(*arguments, **keywords):
    record = logging.LogRecord(*arguments, **keywords)
    if record.name in ("record factory", "factory and tail"):
        mask(record)
    return record


if "factory" in sys.argv:
    logging.setLogRecordFactory(make_record)


def log_around_late_masks():
    rechecked = logging.getLogger("late filter, rechecked")
    _logs.RECHECK_INTERVAL = 0
    rechecked.log(LEVEL, "plain")
    _logs.RECHECK_INTERVAL = math.inf
    for logger in LATE:
        logger.log(LEVEL, "plain")
    logging.getLogger("control").warning("now")
    for logger in *LATE, rechecked:
        logger.log(LEVEL, "%s %s", SECRET, local.pin if "pin" in logger.name else local.secret)


def handle(job):
    request.set("r1")
    for logger in LOGGERS:
        logger.log(LEVEL, "key=%s", SECRET)
        logger.log(LEVEL, "plain")
    for logger in REWRITTEN:
        logger.log(LEVEL, '"key"\n%s', SECRET)
    logging.getLogger("then one line").log(LEVEL, "%s\n%s", SECRET, SECRET)
    logging.getLogger("formatter fails").log(LEVEL, "key=%s", SECRET)
    if "factory" in sys.argv:
        logging.getLogger("record factory").log(LEVEL, "key=%s", SECRET)
        logging.getLogger("factory and tail").log(LEVEL, "key=%s", SECRET)
    logging.getLogger("word of a secret").log(LEVEL, "key=%s", "open-door")
    logging.getLogger("escapes").log(LEVEL, "a & b")
    secrets.add("swordfish")
    logging.getLogger("both register").log(LEVEL, "%s swordfish", SECRET)
    logging.getLogger("extra").log(LEVEL, "called", extra={"token": SECRET})
    try:
        raise ValueError(f"key={SECRET}")
    except ValueError:
        logging.getLogger("traceback").log(LEVEL, "failed", exc_info=True)
        logging.getLogger("json traceback").log(LEVEL, "failed", exc_info=True)
    logging.getLogger("json").log(LEVEL, "café\n\tcafé")
    logging.getLogger("unusual secrets").log(LEVEL, "key=пароль")
    logging.getLogger("unusual secrets").log(LEVEL, "open door with open-door")
    for number in range(1, 7):
        logging.getLogger("samples").log(LEVEL, "%d", number)
        logging.getLogger("parent samples").log(LEVEL, "%d", number)
        logging.getLogger("parent drops repeats").log(LEVEL, "%d", number)
    logging.getLogger("child registers").log(LEVEL, "key=%s", "swordfish")
    logging.getLogger("nested").log(LEVEL, "called", extra={"token": {"keys": [SECRET]}})
    local.secret, local.address = "sesame", "home"
    logging.getLogger("thread and filter").log(LEVEL, "%s sesame", SECRET)
    logging.getLogger("upper thread and filter").log(LEVEL, "%s sesame", SECRET)
    local.pin = "2001"
    logging.getLogger("pin and filter").log(LEVEL, "%s 2001", SECRET)
    log_around_late_masks()
    local.address = f"home?key={SECRET}"
    logging.getLogger("secret in the context").log(LEVEL, "sesame")
    log = logging.getLogger("signal")
    signal.signal(signal.SIGUSR1, lambda *_: log.log(LEVEL, "from the signal handler"))
    log.log(LEVEL, "first")


if __name__ == "__main__":
    secrets.update([SECRET, "пароль", "open-door"])
    logging.getLogger("added to the logger").addFilter(mask)
    logging.getLogger("added to the handler").handlers[0].addFilter(mask)
    logging.getLogger("masks msg on the logger").addFilter(mask_msg)
    logging.getLogger("masks msg in the parent").handlers[0].addFilter(mask_msg)
    logging.getLogger("masks a pattern on the logger").addFilter(mask_pattern)
    logging.getLogger("masks a pattern in the parent").handlers[0].addFilter(mask_pattern)
    logging.getLogger("keeps args on the logger").addFilter(mask_and_keep_args)
    logging.getLogger("parent drops repeats").handlers[0].addFilter(NoRepeats())
    logging.getLogger("control").addFilter(add_late_masks)
    turns = itertools.cycle([False, True])
    logging.getLogger("parent samples").handlers[0].addFilter(lambda _: next(turns))
    with Client() as client:
        client.create_queue("q")
        client.enqueue("q")
        assert Worker(client, {"q": handle}, processes=1).run(until_idle=True).acked == 1
