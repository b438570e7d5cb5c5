"""During a rollout, the package is one release ahead of the schema, or one behind it."""

import json
from dataclasses import replace

import pytest

from support.install.programs import Runner, programs
from support.install.releases import MAIN, SCHEMAS, installation
from support.postgres.servers import ROOT

PREVIOUS = list(SCHEMAS)[-1]


@pytest.mark.slow
@pytest.mark.parametrize(("package", "schema"), [(MAIN, PREVIOUS), (PREVIOUS, MAIN)])
@pytest.mark.parametrize(
    "program", [one for one in programs(PREVIOUS) if one.suffix != ".sql"], ids=lambda one: one.name
)
def test_program(server, empty_database, tmp_path, package, schema, program):
    if package == PREVIOUS and "--downgrade" in program.read_text():
        pytest.skip("only the newer package can downgrade the schema")
    runner = Runner(installation(schema), empty_database, server.dsn(), tmp_path)
    runner.call("pgq", "migrate")
    replace(runner, installation=installation(package)).run(program)


@pytest.mark.slow
def test_an_export_goes_to_main_and_back(server, empty_database, tmp_path):
    def records(path):
        _, *found, _ = map(json.loads, path.read_text("utf-8").splitlines())
        # An import dates no queue in the future.
        return [one | {"created_at": None} for one in found]

    source, exports = ROOT / f"tests/interface/{PREVIOUS}.0/export.jsonl", []
    for number, release in enumerate((PREVIOUS, MAIN, PREVIOUS)):
        runner = Runner(installation(release), empty_database, server.dsn(), tmp_path)
        pgq, target = ("pgq", f"--schema=copy{number}"), tmp_path / f"{number}.jsonl"
        runner.call(*pgq, "migrate")
        runner.call(*pgq, "import", source)
        target.write_text(runner.call(*pgq, "export"), "utf-8")
        exports.append(records(target))
        source = target
    assert exports[0]
    assert exports == [exports[0]] * 3
