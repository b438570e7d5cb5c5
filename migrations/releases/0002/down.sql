-- Changes the tables of release 0002 back to those of release 0001.
drop function min_client_version;
