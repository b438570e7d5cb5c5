"""Install pgq_sql."""

from alembic import op

import pgq_sql.alembic

revision = "install_queue"
down_revision = None


def upgrade() -> None:
    pgq_sql.alembic.upgrade(op, to="0007")


def downgrade() -> None:
    pgq_sql.alembic.downgrade(op, from_="0007")
