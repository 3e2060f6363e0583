#!/bin/sh
# The entry point under the name that wrapper scripts call. Unlike entrypoint.sh, it starts `cassandra` in the
# background unless -f is given.
if [ "${1:-}" = cassandra ]; then
  shift
  exec /opt/belvedere/docker/cassandra.sh container "$@"
fi
exec /opt/belvedere/docker/entrypoint.sh "$@"
