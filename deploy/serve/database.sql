-- Creates the database and its owner. Run it once, with psql 15 or newer, as a superuser.
\getenv password MIGRATOR_PASSWORD
CREATE ROLE migrator LOGIN CREATEROLE PASSWORD :'password';
CREATE DATABASE leasehold OWNER migrator;
REVOKE CONNECT ON DATABASE leasehold FROM PUBLIC;
-- With these, Leasehold can end the connection of a frozen process that holds a lock.
GRANT pg_signal_backend, pg_read_all_stats TO migrator WITH ADMIN OPTION;
