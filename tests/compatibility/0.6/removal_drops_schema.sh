# A script creates the schema itself, and can do so again after a removal.
query() { psql -XAt -v ON_ERROR_STOP=1 -c "$1" "$PGQ_DSN"; }

query "create schema jobs"
pgq --schema jobs migrate
pgq --schema jobs migrate --downgrade --to base
query "create schema jobs"
