# Runs .ci/run, which needs root on Debian to install its servers, a browser and a container engine.
name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  run:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container:
      image: node:26-trixie
      # Podman runs inside this container, and cannot keep its images on the container's own file system.
      options: --privileged --init --volume /var/lib/containers
    steps:
      - uses: actions/checkout@v7
        with:
          # The tests of upgrades check out earlier releases.
          fetch-depth: 0
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v3
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: apt-get update -qq && apt-get install -y -qq --no-install-recommends iproute2 nftables
      # The tests compare results with PostgreSQL 15, which this Debian does not have.
      - run: |
          micromamba create --quiet --yes --prefix /opt/tools --channel conda-forge \
            "python=$(cat .python-version)" pip postgresql=15
          echo /opt/tools/bin >> "$GITHUB_PATH"
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/run
