"""Create the table of orders."""

import sqlalchemy as sa
from alembic import op

revision = "create_orders"
down_revision = "install_queue"


def upgrade() -> None:
    op.create_table(
        "orders",
        sa.Column("id", sa.Integer, primary_key=True),
        sa.Column("email", sa.String, nullable=False),
        sa.Column("receipt", sa.String, nullable=False),
        sa.Column("job_id", sa.BigInteger),
    )


def downgrade() -> None:
    op.drop_table("orders")
