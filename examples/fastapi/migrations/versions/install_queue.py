"""Install pgq_sql and create the queues."""

from alembic import op

import pgq_sql.alembic

revision = "install_queue"
down_revision = None  # in an existing project, the latest revision


def upgrade() -> None:
    pgq_sql.alembic.upgrade(op, to="0014")
    op.execute("select pgq_sql.create_queue('mails')")


def downgrade() -> None:
    pgq_sql.alembic.downgrade(op, to="base", from_="0014")  # deletes all queues and their history
