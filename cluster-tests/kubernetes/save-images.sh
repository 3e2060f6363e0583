#!/usr/bin/env bash
# save-images.sh DIRECTORY: builds Belvedere's image and one for the pods' sandboxes, and saves both as archives.
set -euo pipefail
cli=${CONTAINER_CLI:-docker}
image=localhost/belvedere-kubernetes
docker/base-image.sh "$image:base"
docker/build.sh --base "$image:base" --tag "$image:node"
printf 'FROM %s\nENTRYPOINT ["sleep", "infinity"]\n' "$image:base" | "$cli" build --quiet --tag "$image:sandbox" -
for tag in node sandbox; do "$cli" save "$image:$tag" > "$1/$tag.tar"; done
"$cli" rmi "$image":{node,sandbox,base} > /dev/null
