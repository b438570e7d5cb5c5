"""Projects of other stacks' migration tools. Each runs the tool's own command.

A migration runs one SQL file as docs/howto/migration-tools.md describes, and then one statement of
the application.
"""

import json
import shutil
from pathlib import Path

from psycopg.conninfo import conninfo_to_dict

from support.install.install_methods import run
from support.postgres.servers import ROOT

PACKAGES = ROOT / "tests/migration_tools"
LIBPQ = {
    "host": "PGHOST",
    "port": "PGPORT",
    "user": "PGUSER",
    "password": "PGPASSWORD",
    "dbname": "PGDATABASE",
}


class Project:
    """An application's folder with its history of migrations."""

    name: str
    line: str
    """The code that the guide shows. `{}` is the path of the SQL file."""
    history: str
    """The table in which the tool records the applied migrations."""
    command: tuple[str, ...]
    remedy: str
    """The command that installs the tool."""

    def __init__(self, folder: Path):
        self.folder = folder
        self.count = 0
        self.configure()

    def configure(self):
        """Write the files of a project without migrations."""

    def add(self, script: str, then: str):
        """Add a migration that runs the text of a SQL file and then a statement."""
        self.count += 1
        path = f"db/queue_{self.count}.sql"
        self.write(path, script)
        self.write_migration(f"{self.count:04}_queue", path, then)

    def write_migration(self, name, path, then):
        raise NotImplementedError

    def migrate(self, dsn, *, fails=False):
        return self.run(dsn, *self.command, fails=fails)

    def run(self, dsn, *command, fails=False):
        env = {LIBPQ[key]: str(value) for key, value in conninfo_to_dict(dsn).items()}
        return run(*command, cwd=self.folder, env=env | {"DATABASE_URL": dsn}, fails=fails)

    def read(self, path):
        return (self.folder / path).read_text("utf-8")

    def write(self, path, text):
        (self.folder / path).parent.mkdir(parents=True, exist_ok=True)
        (self.folder / path).write_text(text, "utf-8")


class NodeProject(Project):
    packages = PACKAGES / "lab"
    remedy = "npm install --ignore-scripts --prefix tests/migration_tools/lab"

    def __init__(self, folder):
        (folder / "node_modules").symlink_to(self.packages / "node_modules")
        super().__init__(folder)

    @classmethod
    def is_installed(cls):
        return shutil.which("node") and (cls.packages / cls.command[0]).exists()


class Dbmate(NodeProject):
    name = "dbmate"
    line = "-- migrate:up"
    history = "public.schema_migrations"
    command = ("node_modules/.bin/dbmate", "--no-dump-schema", "migrate")

    def run(self, dsn, *command, fails=False):
        return super().run(dsn, "env", "PGSSLMODE=disable", *command, fails=fails)

    def write_migration(self, name, path, then):
        text = f"{self.line}\n{self.read(path)}{then};\n-- migrate:down\n"
        self.write(f"db/migrations/{name}.sql", text)

    def dump(self, dsn):
        self.run(dsn, self.command[0], "dump")

    def load(self, dsn):
        self.run(dsn, self.command[0], "load")


class NodePgMigrate(NodeProject):
    name = "node-pg-migrate"
    line = 'pgm.sql(readFileSync("{}", "utf8"))'
    history = "public.pgmigrations"
    command = ("node_modules/.bin/node-pg-migrate", "up", "--no-verbose")

    def write_migration(self, name, path, then):
        self.write(
            f"migrations/{name}.mjs",
            'import { readFileSync } from "node:fs";\n'
            f'export function up(pgm) {{ {self.line.format(path)}; pgm.sql("{then}"); }}\n',
        )


class Knex(NodeProject):
    name = "knex"
    line = 'await knex.raw(readFileSync("{}", "utf8"))'
    history = "public.knex_migrations"
    command = ("node_modules/.bin/knex", "migrate:latest")
    packages = PACKAGES / "ci"
    remedy = "npm ci --ignore-scripts --prefix tests/migration_tools/ci"

    def configure(self):
        settings = '{ client: "pg", connection: process.env.DATABASE_URL }'
        self.write("knexfile.js", f"module.exports = {settings};\n")

    def write_migration(self, name, path, then):
        self.write(
            f"migrations/{name}.js",
            'const { readFileSync } = require("node:fs");\n'
            "exports.up = async (knex) => {\n"
            f'  {self.line.format(path)};\n  await knex.raw("{then}");\n}};\n'
            "exports.down = async () => {};\n",
        )


class Drizzle(NodeProject):
    name = "Drizzle"
    line = "drizzle-kit generate --custom"
    history = "drizzle.__drizzle_migrations"
    command = ("node_modules/.bin/drizzle-kit", "migrate")

    def configure(self):
        self.write("schema.js", "")
        self.write(
            "drizzle.config.js",
            'export default { dialect: "postgresql", schema: "./schema.js",'
            " dbCredentials: { url: process.env.DATABASE_URL } };\n",
        )

    def write_migration(self, name, path, then):
        run(*f"node_modules/.bin/{self.line}".split(), "--name", name, cwd=self.folder)
        (created,) = self.folder.glob(f"drizzle/*_{name}.sql")
        self.write(created, f"{self.read(path)}--> statement-breakpoint\n{then};\n")


class Sqitch(Project):
    name = "sqitch"
    line = r"\i {}"
    history = "sqitch.changes"
    command = ("sqitch", "deploy", "db:pg:")
    remedy = "apt-get install sqitch libdbd-pg-perl"

    @classmethod
    def is_installed(cls):
        return shutil.which("sqitch")

    def configure(self):
        self.write(
            "sqitch.conf", "[core]\nengine = pg\n[user]\nname = app\nemail = app@localhost\n"
        )
        self.write("sqitch.plan", "%syntax-version=1.0.0\n%project=app\n\n")

    def write_migration(self, name, path, then):
        change = f"{name} 2025-01-01T00:00:00Z app <app@localhost>\n"
        self.write("sqitch.plan", self.read("sqitch.plan") + change)
        self.write(f"deploy/{name}.sql", f"begin;\n{self.line.format(path)}\n{then};\ncommit;\n")


class ActiveRecord(Project):
    name = "ActiveRecord"
    line = 'execute File.read("{}")'
    history = "public.schema_migrations"
    command = ("rake", "db:migrate")
    remedy = "apt-get install rake ruby-activerecord ruby-railties ruby-pg"

    @classmethod
    def is_installed(cls):
        query = "print (%w[activerecord railties pg] - Gem::Specification.map(&:name)).empty?"
        return shutil.which("rake") and run("ruby", "-e", query).out == "true"

    def configure(self):
        self.write("config.ru", "")  # marks the application's root
        self.write("config/environment.rb", "Rails.application.initialize!\n")
        self.write("Rakefile", RAKEFILE)

    def run(self, dsn, *command, fails=False):
        settings = conninfo_to_dict(dsn)
        names = {"dbname": "database", "user": "username"}
        database = {names.get(key, key): value for key, value in settings.items()}
        self.write(
            "config/database.yml", json.dumps({"production": {"adapter": "postgresql", **database}})
        )
        return run(*command, cwd=self.folder, env={"RAILS_ENV": "production"}, fails=fails)

    def write_migration(self, name, path, then):
        self.write(
            f"db/migrate/{name}{self.count}.rb",
            f"class Queue{self.count} < ActiveRecord::Migration[6.1]\n"
            f'  def up\n    {self.line.format(path)}\n    execute "{then}"\n  end\nend\n',
        )

    def dump(self, dsn):
        self.run(dsn, "rake", "db:schema:dump")

    def load(self, dsn):
        self.run(dsn, "rake", "db:schema:load")


RAKEFILE = """\
require "logger"
require "rails"
require "active_record/railtie"

class Application < Rails::Application
  config.eager_load = false
  config.secret_key_base = "test"
  config.active_record.schema_format = :sql
end

Rails.application.load_tasks
"""

TOOLS = (Dbmate, NodePgMigrate, Knex, Drizzle, Sqitch, ActiveRecord)
