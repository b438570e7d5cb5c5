"""Install pgq_sql and create the queues."""

from alembic import op

import pgq_sql.alembic

revision = "install_queue"
down_revision = None  # in an existing project, the latest revision


def upgrade() -> None:
    pgq_sql.alembic.upgrade(op, to="0008")
    op.execute("""select pgq_sql.create_queue('mails', options => '{"retry_for": "1 day"}')""")
    op.execute("""select pgq_sql.create_queue('reports', options => '{"retry_for": "1 hour"}')""")


def downgrade() -> None:
    pgq_sql.alembic.downgrade(op, from_="0008")
