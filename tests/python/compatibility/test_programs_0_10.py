"""The programs written for 0.10. Each release has its own file, so that they run in parallel."""

from support.install.programs import each_program


@each_program("0.10")
def test_program(runner, program):
    runner.run(program)
