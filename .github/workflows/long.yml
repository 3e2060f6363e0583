# Runs every seed and case, of which CI runs only a sample, and then the random campaigns.
name: Long tests

on:
  schedule:
    - cron: "17 2 * * *"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.workflow }}

jobs:
  run:
    runs-on: ubuntu-24.04
    timeout-minutes: 360
    container:
      image: node:26-trixie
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
      # This Debian has neither PostgreSQL 15, with which the tests compare results, nor the Java 17 of a real Cassandra.
      - run: |
          micromamba create --quiet --yes --prefix /opt/tools --channel conda-forge \
            "python=$(cat .python-version)" pip postgresql=15 openjdk=17 maven
          echo /opt/tools/bin >> "$GITHUB_PATH"
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/run --all
      - run: .ci/postgresql .ci/minio npm run test:long
        if: ${{ !cancelled() }}
