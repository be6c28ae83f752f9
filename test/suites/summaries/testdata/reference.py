"""Prints the summaries that DuckDB computes, as JSON.

Usage: reference.py RECORDS QUERIES. Both files are JSON Lines. DuckDB parses the values, and finds the
periods and the intervals with its own time zone rules.
"""

import json
import sys

import duckdb

db = duckdb.connect(config={"threads": 1, "autoinstall_known_extensions": False})
db.execute("SET TimeZone = 'UTC'")
db.execute(
    """CREATE TABLE records AS
    SELECT * EXCLUDE (value), CASE WHEN json_valid(value) THEN value::JSON END AS value
    FROM read_json(?, format = 'newline_delimited', columns = {topic: 'VARCHAR', part: 'INTEGER',
        position: 'BIGINT', millis: 'BIGINT', key: 'VARCHAR', site: 'VARCHAR', value: 'VARCHAR',
        aborted: 'BOOLEAN'})
    WHERE NOT aborted""",
    [sys.argv[1]],
)

GROUPS = {"key": "key", "header:site": "site", "field:line": "(value ->> '$.line')"}
# Within an hour, the clock's minutes give the start, so that a repeated hour has its own intervals.
SHORT = {"15m": 900_000, "1h": 3_600_000}
LONG = {"8h": "8 hours", "1d": "1 day", "1w": "7 days", "1mo": "1 month"}


def start(q):
    every, zone = q["Every"], q["Zone"]
    wall = f"timezone('{zone}', epoch_ms(millis)::TIMESTAMPTZ)"
    if every in SHORT:
        return f"millis - epoch_ms({wall}) % {SHORT[every]}"
    if every in LONG:
        shift = f"INTERVAL '{q['DayStart'] or '00:00'}:00'"
        bucket = f"time_bucket(INTERVAL '{LONG[every]}', {wall} - {shift}) + {shift}"
        return f"epoch_ms(timezone('{zone}', {bucket}))"
    return "0"


def summarize(q):
    conditions = [f"topic = '{q['Topic']}'"]
    for bound, operator in ("From", ">="), ("To", "<"):
        if q[bound]:
            conditions.append(f"millis {operator} epoch_ms(timezone('{q['Zone']}', TIMESTAMP '{q[bound]}'))")
    if q["Running"]:
        conditions.append("(value ->> '$.state') = 'running'")
    group = "[" + ", ".join(f"coalesce({GROUPS[by]}, '')" for by in q["By"] or []) + "]::VARCHAR[]"
    readings = " UNION ALL ".join(
        f"""SELECT {start(q)} AS start, {group} AS names, '{field}' AS field, millis, part, position,
            TRY_CAST(value ->> '$.{field}' AS DECIMAL(38, 12)) AS v
        FROM records WHERE {' AND '.join(conditions)}"""
        for field in q["Fields"]
    )
    return db.execute(
        f"""SELECT list_concat([start::VARCHAR], names, [field, count(*)::VARCHAR, min(v)::VARCHAR,
            max(v)::VARCHAR, avg(v)::VARCHAR, sum(v)::VARCHAR,
            first(v ORDER BY millis, part, position)::VARCHAR, last(v ORDER BY millis, part, position)::VARCHAR])
        FROM ({readings}) WHERE v IS NOT NULL GROUP BY start, names, field ORDER BY start, names, field"""
    ).fetchall()


with open(sys.argv[2], encoding="utf-8") as queries:
    json.dump([[row for (row,) in summarize(json.loads(line))] for line in queries], sys.stdout)
