# Without a stop signal, `pgq worker` waits for the work that a handler gave to an executor.
cat >shop.py <<'END'
import asyncio, pathlib, time

def upload():
    time.sleep(1.5)
    pathlib.Path("uploaded").touch()

async def handle(job):
    asyncio.get_running_loop().run_in_executor(None, upload)

HANDLERS = {"uploads": handle}
END
pgq create uploads
pgq enqueue uploads '{}'
pgq worker shop:HANDLERS --until-idle --drain-timeout 0s
test -e uploaded
