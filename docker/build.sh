#!/usr/bin/env bash
# Builds the image from this checkout.
#   docker/build.sh [--base IMAGE] [--tag NAME]       default: --base node:26-slim --tag belvedere
# CONTAINER_CLI: docker or podman (default: docker if it responds, otherwise podman).
set -euo pipefail
cd "$(dirname "$0")/.."
base=node:26-slim tag=belvedere
while [ $# -gt 0 ]; do
  case $1 in
    --base) base=$2; shift 2 ;;
    --tag) tag=$2; shift 2 ;;
    *) echo "docker/build.sh: unknown option $1" >&2; exit 2 ;;
  esac
done
cli=${CONTAINER_CLI:-$(docker info > /dev/null 2>&1 && echo docker || echo podman)}
stage=$(mktemp -d)
trap 'rm -rf "$stage"' EXIT
npm run --silent build >&2
mkdir -p "$stage/empty/data"
cp -R dist package.json package-lock.json LICENSE docker "$stage/"
# Any user may edit the configuration and write the log, because the container may run under any user id.
mkdir -p "$stage"/{etc,log/cassandra}
cp -R docker/conf "$stage/etc/cassandra"
chmod -R a+rwX "$stage"/{etc,log}/cassandra
home=$stage/links/opt/cassandra
(umask 022 && mkdir -p "$home"/{bin,tools/bin})
ln -s /usr/local/bin/{cassandra,cqlsh,nodetool} "$home/bin/"
ln -s /usr/local/bin/sstabledump "$home/tools/bin/"
ln -s /etc/cassandra "$home/conf"
ln -s /var/lib/cassandra "$home/data"
ln -s /var/log/cassandra "$home/logs"
ln -s /usr/local/bin/docker-entrypoint.sh "$stage/links/"
# Install packages for the image's platform, which may differ from this machine's.
(cd "$stage" && npm ci --omit=dev --ignore-scripts --prefer-offline --loglevel=error --os=linux --libc=glibc)
rm -rf "$stage/node_modules/.bin"
# Podman keeps the health check only in the docker format; Docker ignores the variable.
BUILDAH_FORMAT=docker "$cli" build --quiet --build-arg "BASE=$base" --tag "$tag" --file docker/Dockerfile "$stage"
