#!/bin/sh
# Starts a node as Cassandra's image does: its environment variables become options, further arguments are passed on, and a first argument that
# is not an option is a command to run instead. /etc/cassandra/cassandra.yaml is read if it exists; the variables override it.
#
# Scripts in /docker-entrypoint-initdb.d run once, in the order of their names, before port 9042 opens: on a node whose data directory is
# empty and that starts the cluster. The node runs them on a temporary loopback port, and then restarts with its real settings.
set -eu
case "${1:-}" in
  cassandra | -f) shift; [ "${1:-}" = -f ] && shift ;;
  '' | -*) ;;
  *) exec "$@" ;;
esac
launch=/opt/belvedere/dist/node/launch.mjs
data=${BELVEDERE_DATA:-/var/lib/cassandra}
config=${CASSANDRA_CONF:-/etc/cassandra}/cassandra.yaml
address=${CASSANDRA_LISTEN_ADDRESS:-auto}
if [ "$address" = auto ]; then address=$(node /opt/belvedere/docker/address.mjs); fi
broadcast=${CASSANDRA_BROADCAST_ADDRESS:-$address}
[ "$broadcast" = auto ] && broadcast=$address
seeds=${CASSANDRA_SEEDS:-$broadcast}

[ -n "${BELVEDERE_NODES:-}" ] && set -- --nodes "$BELVEDERE_NODES" "$@"
[ -n "${CASSANDRA_BROADCAST_RPC_ADDRESS:-}" ] && set -- --broadcast-native-address "$CASSANDRA_BROADCAST_RPC_ADDRESS" "$@"
[ -n "${CASSANDRA_NUM_TOKENS:-}" ] && set -- --tokens "$CASSANDRA_NUM_TOKENS" "$@"
[ -n "${CASSANDRA_RACK:-}" ] && set -- --rack "$CASSANDRA_RACK" "$@"
[ -n "${CASSANDRA_DC:-}" ] && set -- --data-center "$CASSANDRA_DC" "$@"
[ -n "${CASSANDRA_CLUSTER_NAME:-}" ] && set -- --cluster-name "$CASSANDRA_CLUSTER_NAME" "$@"
# replace_address is the only JVM option that applies to the node.
for option in ${JVM_OPTS:-} ${JVM_EXTRA_OPTS:-}; do
  case "$option" in -Dcassandra.replace_address=* | -Dcassandra.replace_address_first_boot=*) set -- --replace "${option#*=}" "$@" ;; esac
done
[ -f "$config" ] && set -- --config "$config" "$@"
set -- --data "$data" --address "$address" --broadcast-address "$broadcast" --seeds "$seeds" "$@"
[ -n "${BELVEDERE_TESTING:-}" ] && set -- "$@" --testing --admin-address 0.0.0.0

scripts=/docker-entrypoint-initdb.d
pending=$data/init-scripts.pending
if [ -d "$scripts" ] && [ -n "$(ls "$scripts")" ]; then
  # The first seed, which may be a host name, starts a new cluster. If an earlier run was interrupted, the scripts run again.
  first=${seeds%%,*}
  first=$(node -e 'require("node:dns").lookup(process.argv[1], 4, (_, address = "") => process.stdout.write(address))' "${first%%:*}")
  if [ -e "$pending" ] || { { [ "$first" = "$address" ] || [ "$first" = "$broadcast" ]; } && [ -z "$(ls "$data" | grep -vx lost+found)" ]; }; then
    : > "$pending"
    /opt/belvedere/docker/init-scripts.sh "$scripts" "$@" &
    running=$!
    # PID 1 in a container ignores signals that it has no handler for.
    trap 'kill "$running"; wait "$running"; exit 143' TERM INT
    wait "$running"
    trap - TERM INT
    rm "$pending"
  fi
fi
exec node "$launch" node --native-address "${CASSANDRA_RPC_ADDRESS:-0.0.0.0}" "$@"
