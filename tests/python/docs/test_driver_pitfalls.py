"""Runs the pitfalls and remedies of other-languages.md and errors.md with the real packages.

CI runs those of `pg`, postgres.js and SQLAlchemy. `make lab` also runs the others.
"""

import json
import re
import shutil
import subprocess

import psycopg
import pytest
from psycopg.conninfo import conninfo_to_dict
from sqlalchemy import create_engine, text

from support.install.install_methods import run
from support.install.migration_tools import LIBPQ, Knex, NodeProject
from support.install.programs import require
from support.pages import text_of
from support.postgres.sql import scalar

VALUES = [{"a": 1}, [], [1, 2], "text", 5, True, None]

PRISMA_SCHEMA = """\
generator client {
  provider = "prisma-client-js"
  output   = "./client"
}
datasource db {
  provider = "postgresql"
}
"""


def pitfall(driver, words):
    """Return the first code span of a row's problem, and that of its remedy."""
    table = text_of("docs/howto/other-languages.md#Driver pitfalls")
    table += text_of("docs/reference/errors.md#Errors of drivers")
    rows = re.findall(rf"(?m)^\| {re.escape(driver)} \| (.*) \| (.*) \|$", table)
    (row,) = (row for row in rows if words in row[0])
    return [re.search(r"`(.*?)`", cell)[1] for cell in row]


def folder_with(package, tool, folder):
    modules = tool.packages / "node_modules"
    require(shutil.which("node") and (modules / package).exists(), f"run `{tool.remedy}`")
    (folder / "node_modules").symlink_to(modules)
    return folder


def variables(dsn):
    return {LIBPQ[key]: str(value) for key, value in conninfo_to_dict(dsn).items()}


def node(folder, dsn, program, *, fails=False):
    env = variables(dsn)
    return run("node", "--input-type=module", text=program, cwd=folder, env=env, fails=fails)


def ruby(dsn, program):
    """Run a program in which `db` is a connection of ActiveRecord, and return its output."""
    check = ["ruby", "-ractive_record", "-rpg", "-e", ""]
    found = shutil.which("ruby") and subprocess.run(check, check=False).returncode == 0
    require(found, "run `apt-get install ruby-activerecord ruby-pg`")
    prelude = """
        require "active_record"
        ActiveRecord::Base.establish_connection(adapter: "postgresql")
        db = ActiveRecord::Base.connection
        """
    return run("ruby", text=prelude + program, env=variables(dsn)).out


def php(library, dsn, program, *, fails=False):
    """Run a program with one of Debian's libraries, and return its output."""
    prelude = f"<?php require '{library}/autoload.php';"
    require(
        shutil.which("php")
        and subprocess.run(["php"], input=prelude.encode(), check=False).returncode == 0,
        "run `apt-get install php-cli php-pgsql php-illuminate-database php-doctrine-dbal`",
    )
    done = run("php", text=prelude + program, env=variables(dsn), fails=fails)
    return done.out + done.err


@pytest.fixture(autouse=True)
def queue(conn):
    conn.execute("select pgq_sql.create_queue('q')")


def take_payloads(conn):
    return [payload for (payload,) in conn.execute("select payload from pgq_sql.pop('q', 99)")]


def test_pg_needs_json_text(conn, database, tmp_path):
    folder = folder_with("pg", Knex, tmp_path)
    problem, remedy = pitfall("`pg`", "as `jsonb`")
    program = f"""
        import pg from "pg";
        const pool = new pg.Pool();
        const enqueue = (value) => pool.query("select pgq_sql.enqueue('q', $1)", [value]);
        await enqueue({problem});
        for (const value of {json.dumps(VALUES)}) await enqueue({remedy});
        await pool.end();"""

    node(folder, database, program)

    assert take_payloads(conn) == [{}, *VALUES]


def test_pg_can_ack_again_after_a_rejected_result(conn, database, tmp_path):
    folder = folder_with("pg", Knex, tmp_path)
    problem, remedy = pitfall("`pg`", "emoji")
    conn.execute("select pgq_sql.alter_queue('q', max_payload => 1000, keep_done => '1 h')")
    conn.execute("select pgq_sql.enqueue('q') from generate_series(1, 4)")
    program = rf"""
        import pg from "pg";
        const pool = new pg.Pool(), text = "\u{{1F600}}!", n = 1;
        for (const result of ["\0", {problem}, "x".repeat(2000), {remedy}]) {{
          const [job] = (await pool.query("select * from pgq_sql.claim('q', 'w')")).rows;
          const ack = (json) =>
            pool.query("select pgq_sql.ack($1, $2, $3)", [job.job_id, job.token, json]);
          await ack(JSON.stringify(result)).catch((error) => {{
            console.log(error.code);
            return ack(null);
          }});
        }}
        await pool.end();"""

    assert node(folder, database, program).out.split() == ["22P05", "22P02", "JQ007"]
    assert scalar(conn, "select count(*) from pgq_sql.jobs") == 0


def test_postgres_js_encodes_json_text_again(conn, database, tmp_path):
    folder = folder_with("postgres", Knex, tmp_path)
    texts = [json.dumps(value, separators=(",", ":")) for value in VALUES]

    for argument, expected in zip(pitfall("postgres.js", "jsonb"), (texts, VALUES), strict=True):
        program = f"""
            import postgres from "postgres";
            const sql = postgres();
            for (const value of {json.dumps(VALUES)})
              await sql`select * from pgq_sql.enqueue('q', {argument})`;
            await sql.end();"""
        node(folder, database, program)

        assert take_payloads(conn) == expected


@pytest.mark.lab
@pytest.mark.parametrize("jobs", [1, 2])
def test_drizzle_expands_an_array(conn, database, tmp_path, jobs):
    folder = folder_with("drizzle-orm", NodeProject, tmp_path)
    conn.execute("select pgq_sql.enqueue('q') from generate_series(1, %s)", [jobs])
    conn.execute("select pgq_sql.claim('q', 'w', 9, '1 h')")
    problem, remedy = (
        f"""
        import {{ sql }} from "drizzle-orm";
        import {{ drizzle }} from "drizzle-orm/node-postgres";
        import pg from "pg";
        const db = drizzle(new pg.Pool());
        const {{ rows }} = await db.execute(sql`select job_id, token from pgq_sql.jobs`);
        const ids = rows.map((row) => row.job_id), tokens = rows.map((row) => row.token);
        await db.execute(
          sql`select * from pgq_sql.ack_many({array}, {array.replace("ids", "tokens")})`);
        await db.$client.end();"""
        for array in pitfall("Drizzle", "array")
    )

    failed = node(folder, database, problem, fails=True)
    assert re.search(r"malformed array literal|ack_many\(record, record\) does not", failed.err)

    node(folder, database, remedy)
    assert scalar(conn, "select count(*) from pgq_sql.jobs") == 0


@pytest.fixture(scope="module")
def prisma(tmp_path_factory):
    """Runs a raw query with Prisma's adapter for `pg`. The output is its rows as JSON."""
    folder = folder_with("prisma", NodeProject, tmp_path_factory.mktemp("prisma"))
    (folder / "schema.prisma").write_text(PRISMA_SCHEMA)
    # Prisma would otherwise check for updates, and download an engine that only migrations use.
    offline = {"CHECKPOINT_DISABLE": "1", "PRISMA_SCHEMA_ENGINE_BINARY": shutil.which("false")}
    run("node_modules/.bin/prisma", "generate", cwd=folder, env=offline)

    def query(dsn, statement, *, fails=False):
        program = f"""
            import {{ PrismaPg }} from "@prisma/adapter-pg";
            import {{ PrismaClient }} from "./client/index.js";
            const prisma = new PrismaClient({{ adapter: new PrismaPg({{}}) }});
            const rows = await prisma.$queryRaw`{statement}`;
            console.log(JSON.stringify(rows, (_, v) => typeof v === "bigint" ? Number(v) : v));
            await prisma.$disconnect();"""
        done = node(folder, dsn, program, fails=fails)
        return done.err if fails else json.loads(done.out)

    return query


@pytest.mark.lab
def test_prisma_throws_on_a_record_after_the_commit(conn, database, prisma):
    problem, remedy = (call.replace("...", "'q'") for call in pitfall("Prisma", "enqueue"))

    assert "column of type 'record'" in prisma(database, problem, fails=True)
    assert take_payloads(conn) == [{}]

    assert prisma(database, remedy) == [{"job_id": 2, "outcome": "inserted"}]


@pytest.mark.lab
def test_prisma_throws_on_an_interval(conn, database, prisma):
    job = scalar(conn, "select job_id from pgq_sql.enqueue('q')")
    problem, seconds = pitfall("Prisma", "get_job")
    problem = problem.replace("...", str(job))
    columns = f"state, {seconds.replace(' i)', ' visibility_timeout)')} as lease"

    assert "column of type 'interval'" in prisma(database, problem, fails=True)
    assert prisma(database, problem.replace("*", columns)) == [{"state": "ready", "lease": "30"}]


@pytest.mark.lab
def test_prisma_shifts_a_date(conn, role, connect, prisma):
    dsn, noon = role(), "2100-01-01T12:00:00.000Z"
    user = conninfo_to_dict(dsn)["user"]
    conn.execute("select pgq_sql.grant_access(%s, 'producer')", [user])
    conn.execute(f"alter database {conn.info.dbname} set timezone = 'Etc/GMT+3'")

    def stored_and_returned():
        (row,) = prisma(
            dsn,
            f"select job_id, timestamptz '{noon}' as noon"
            f" from pgq_sql.enqueue('q', run_at => ${{new Date('{noon}')}})",
        )
        hour = "select extract(hour from run_at at time zone 'UTC') from pgq_sql.get_job(%s)"
        return scalar(conn, hour, row["job_id"]), row["noon"]

    assert stored_and_returned() == (15, noon.replace("T12", "T09"))

    connect(dsn).execute(pitfall("Prisma", "`Date`")[1].replace("...", user))
    assert stored_and_returned() == (12, noon)


ENQUEUE = "select job_id from pgq_sql.enqueue('q')"
READ_ONLY = "in a read-only transaction"


@pytest.fixture
def replica(conn, role, connect):
    """The user and password of a producer whose sessions are read-only, as on a replica."""
    dsn = role()
    login = conninfo_to_dict(dsn)
    conn.execute("select pgq_sql.grant_access(%s, 'producer')", [login["user"]])
    connect(dsn).execute("alter role current_user set default_transaction_read_only = on")
    return login["user"], login["password"]


def test_sqlalchemy_rolls_back_without_a_commit(conn, database):
    engine = create_engine("postgresql+psycopg://", creator=lambda: psycopg.connect(database))

    for block, expected in zip(pitfall("SQLAlchemy", "rolled back"), ([], [{}]), strict=True):
        with eval(block, {"engine": engine}) as connection:
            assert connection.scalar(text(ENQUEUE)) > 0

        assert take_payloads(conn) == expected
    engine.dispose()


@pytest.mark.lab
@pytest.mark.parametrize("method", ["select_value", "select_one", "select_rows", "select_all"])
def test_rails_caches_a_repeated_enqueue(conn, database, method):
    _, remedy = pitfall("Rails", f"`{method}`")

    for call, jobs in ((method, 1), (remedy, 3)):
        ruby(database, f'db.cache {{ 3.times {{ db.{call}("{ENQUEUE}") }} }}')

        assert len(take_payloads(conn)) == jobs


@pytest.mark.lab
def test_rails_caches_a_repeated_claim(conn, database):
    conn.execute("select pgq_sql.enqueue('q') from generate_series(1, 4)")
    claim = "select job_id from pgq_sql.claim('q', 'w')"
    problem, remedy = pitfall("Rails", "cache")
    program = f"""
        db.cache do
          3.times {{ puts db.{problem}("{claim}") }}
          3.times {{ puts db.{remedy}("{claim}").rows }}
        end"""

    assert ruby(database, program).split() == ["1", "1", "1", "2", "3", "4"]


def laravel(dsn, replica, statement, *, fails=False):
    user, password = replica
    program = f"""
        $manager = new Illuminate\\Database\\Capsule\\Manager;
        $manager->addConnection([
          'driver' => 'pgsql', 'database' => getenv('PGDATABASE'), 'write' => ['prefix' => ''],
          'read' => ['username' => '{user}', 'password' => '{password}']]);
        $db = $manager->getConnection();
        {statement};"""
    return php("Illuminate/Database", dsn, program, fails=fails)


@pytest.mark.lab
def test_laravel_selects_on_the_read_connection(conn, database, replica):
    problem, remedy = (f'$db->{call}("{ENQUEUE}")' for call in pitfall("Laravel", "read"))

    assert READ_ONLY in laravel(database, replica, problem, fails=True)

    laravel(database, replica, f"{remedy}; $db->transaction(fn () => {problem})")
    assert take_payloads(conn) == [{}, {}]


@pytest.mark.lab
def test_laravel_drops_a_time_zone(conn, database, replica):
    conn.execute(f"alter database {conn.info.dbname} set timezone = 'UTC'")
    _, remedy = pitfall("Laravel", "time zone")
    program = f"""
        $time = new DateTime('2100-01-01 12:00', new DateTimeZone('America/New_York'));
        foreach ([$time, {remedy}] as $value)
          $db->selectFromWriteConnection("select pgq_sql.enqueue('q', run_at => ?)", [$value])"""

    laravel(database, replica, program)

    hours = "select extract(hour from run_at at time zone 'UTC') from pgq_sql.jobs order by job_id"
    assert conn.execute(hours).fetchall() == [(12,), (17,)]


@pytest.mark.lab
def test_doctrine_fetches_from_a_replica(conn, database, replica):
    user, password = replica
    fetch, remedy = pitfall("Doctrine", "replica")
    connect = f"""
        $primary = ['dbname' => getenv('PGDATABASE'),
          'user' => getenv('PGUSER'), 'password' => getenv('PGPASSWORD')];
        $db = Doctrine\\DBAL\\DriverManager::getConnection([
          'wrapperClass' => Doctrine\\DBAL\\Connections\\PrimaryReadReplicaConnection::class,
          'driver' => 'pdo_pgsql', 'primary' => $primary,
          'replica' => [['user' => '{user}', 'password' => '{password}'] + $primary]]);"""
    enqueue = f'$db->{fetch}("{ENQUEUE}");'

    assert READ_ONLY in php("Doctrine/DBAL", database, connect + enqueue, fails=True)

    php("Doctrine/DBAL", database, f"{connect} $db->{remedy}; {enqueue}")
    assert take_payloads(conn) == [{}]


@pytest.mark.lab
def test_sequelize_selects_on_a_replica(conn, database, replica, tmp_path):
    folder = folder_with("sequelize", NodeProject, tmp_path)
    user, password = replica
    select, primary = pitfall("Sequelize", "replica")
    problem, remedy = (
        f"""
        import {{ Sequelize }} from "sequelize";
        const write = {{ host: process.env.PGHOST, port: process.env.PGPORT }};
        const read = [{{ ...write, username: "{user}", password: "{password}" }}];
        const db = new Sequelize({{ dialect: "postgres", replication: {{ read, write }} }});
        await db.query("{ENQUEUE}", {{ {options} }});
        await db.close();"""
        for options in (select, f"{select}, {primary}")
    )

    assert READ_ONLY in node(folder, database, problem, fails=True).err

    node(folder, database, remedy)
    assert take_payloads(conn) == [{}]
