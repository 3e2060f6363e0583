"""Loads a keyspace, as the driver exports it, into another cluster. Prints the error or null for each table and view."""

import json
import sys

from cassandra import InvalidRequest
from cassandra.cluster import Cluster
from cassandra.protocol import SyntaxException

source, target, name = sys.argv[1:]
timeouts = {"control_connection_timeout": 60, "connect_timeout": 60}
keyspace = Cluster([source], **timeouts).connect().cluster.metadata.keyspaces[name]
session = Cluster([target], schema_metadata_enabled=False, **timeouts).connect()
session.default_timeout = 90

session.execute(keyspace.as_cql_query())
for element in [*keyspace.tables.values(), *keyspace.indexes.values()]:
    session.execute(element.as_cql_query())
errors = dict.fromkeys([*keyspace.tables, *keyspace.views])
for view in keyspace.views.values():
    try:
        session.execute(view.as_cql_query())
    except (InvalidRequest, SyntaxException) as error:
        errors[view.name] = str(error)
print(json.dumps(errors))
