"""Writes every table and view to rows.json, as lines of CSV, after the fixture has undone another test's fault."""

import json
from pathlib import Path

from cassandra.cluster import Cluster
from cassandra.util import SortedSet
from pytest_belvedere import Belvedere


def test_kill(belvedere: Belvedere) -> None:
    belvedere.node("node2", "kill")


def test_read_all(belvedere: Belvedere) -> None:
    address, port = belvedere.contact_points[0]
    with Cluster([address], port=port, control_connection_timeout=60, connect_timeout=60) as cluster:
        session = cluster.connect("crossed")
        keyspace = cluster.metadata.keyspaces["crossed"]
        lines = {}
        for name in [*keyspace.tables, *keyspace.views]:
            result = session.execute(f"SELECT * FROM {name}", timeout=90)
            lines[name] = [",".join(map(text, row)) for row in [result.column_names, *result]]
    Path("rows.json").write_text(json.dumps(lines))


def text(value: object) -> str:
    return "" if value is None else str(set(value) if isinstance(value, SortedSet) else value)
