"""The schema of package 0.14."""

from alembic import op

from pgq_sql._schema import _releases
from pgq_sql.alembic import execute

revision = "0014"
down_revision = "0013"
branch_labels = None
depends_on = None


def upgrade() -> None:
    for statement in _releases.upgrade(revision):
        execute(op.get_context(), statement)


def downgrade() -> None:
    removing = op.get_context().opts.get("destination_rev") == _releases.BASE
    for statement in _releases.downgrade(revision, removing=removing):
        execute(op.get_context(), statement)
