#!/usr/bin/env bash
# Makes a base image for docker/Dockerfile from this machine's own files, for when no public image can be pulled: its Node.js
# with the shared libraries, a shell and a few tools. Users build on the public image instead.
#   docker/base-image.sh [TAG]          default: belvedere-base
# CONTAINER_CLI: docker or podman (default: docker if it responds, otherwise podman).
set -euo pipefail
cd "$(dirname "$0")/.."
tag=${1:-belvedere-base}
cli=${CONTAINER_CLI:-$(docker info > /dev/null 2>&1 && echo docker || echo podman)}
node=$(node -p process.execPath)
root=$(mktemp -d)
trap 'rm -rf "$root"' EXIT

mkdir -p "$root"/{bin,etc,tmp,proc,sys,dev,var/lib,usr/local/bin}
ln -s bin "$root/sbin"
chmod 1777 "$root/tmp"
# The image has no ld.so.cache, so every library goes beside libc, where the loader looks by default.
libraries=$root$(dirname "$(ldd "$node" | awk '$1 ~ /^libc\.so/ { print $3 }')")
loader=$(ldd "$node" | awk '$1 ~ /^\// { print $1 }')
mkdir -p "$libraries" "$root$(dirname "$loader")"
cp -L "$loader" "$root$loader"
add_library() { [ -e "$libraries/${1##*/}" ] || cp -L "$1" "$libraries/"; }
add() { # Copies file $1 to path $2, with the shared libraries that it needs.
  cp -L "$1" "$root$2"
  ldd "$1" 2>/dev/null | awk '$2 == "=>" { print $3 }' | while read -r library; do add_library "$library"; done
}
add "$node" /usr/local/bin/node
for tool in sh bash cat grep awk sed ls mkdir hostname id env sleep true rm cp chmod tr cut ip setsid; do
  path=$(type -P "$tool") || continue
  add "$(readlink -f "$path")" "/bin/$tool"
done
# The first three are needed for name resolution; native npm packages link against the rest.
for library in /lib/*/lib{nss_files.so.2,nss_dns.so.2,resolv.so.2,rt.so.1,pthread.so.0,dl.so.2,m.so.6,gcc_s.so.1}; do
  [ ! -e "$library" ] || add_library "$library"
done
printf 'root:x:0:0:root:/:/bin/sh\ncassandra:x:999:999::/var/lib/cassandra:/bin/sh\n' > "$root/etc/passwd"
printf 'root:x:0:\ncassandra:x:999:\n' > "$root/etc/group"
printf 'hosts: files dns\n' > "$root/etc/nsswitch.conf"
tar -C "$root" -c . | "$cli" import --change 'ENV PATH=/usr/local/bin:/bin' - "$tag" > /dev/null
echo "$tag"
