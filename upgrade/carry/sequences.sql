-- The values of sequences, which logical replication does not carry.

-- name: batches
-- Returns a query for each 100 sequences: the planner is slow with more, and each sequence takes a lock. The key
-- and the value of such a query are the arguments of setval.
\set side_sequences {public.orders_id_seq}
SELECT string_agg(
    format(
        'SELECT %L::text AS key, concat(last_value, '', '', is_called::text) AS value FROM %s',
        quote_literal(name), name
    ),
    ' UNION ALL '
)
FROM (
    SELECT name, row_number() OVER () - 1 AS place
    FROM unnest(:'side_sequences'::text[]) name
    WHERE to_regclass(name) IS NOT NULL
) listed
GROUP BY place / 100;

-- name: names
-- Returns an array of the users' sequences.
SELECT coalesce(array_agg(oid::regclass::text), '{}')
FROM pg_class
WHERE relkind = 'S'
  AND relpersistence <> 't'
  AND relnamespace IS DISTINCT FROM to_regnamespace('ttorch_upgrade');
