-- The table in which the demo counts lost commits.

-- name: create
-- Sets the superuser's password, and creates the table.
-- fill: password
\set password example
ALTER ROLE postgres PASSWORD :'password';
CREATE TABLE public.ledger (n bigint PRIMARY KEY, at timestamptz NOT NULL);
