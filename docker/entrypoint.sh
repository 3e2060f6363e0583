#!/bin/sh
# The image's entry point. Starts a node in the foreground, with the addresses of this container and the CASSANDRA_*
# variables. A first argument that is neither `cassandra` nor an option is a command to run instead.
set -eu
case "${1:-}" in
  cassandra) shift ;;
  '' | -*) ;;
  *) exec "$@" ;;
esac
exec /opt/belvedere/docker/cassandra.sh container -f "$@"
