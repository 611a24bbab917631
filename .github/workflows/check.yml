name: check

on:
  push:
    branches: [main]
  pull_request:
  schedule:
    - cron: "17 2 * * 0"
  workflow_dispatch:

permissions:
  contents: read

concurrency:
  group: ${{ github.event_name }}-${{ github.ref }}
  cancel-in-progress: true

jobs:
  # Proves that the unit tests need neither root nor any package beyond those of the build.
  unit:
    runs-on: ubuntu-24.04
    container: debian:12
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v4
      - run: build-aux/install-packages build && apt-get install -y --no-install-recommends ca-certificates
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: build-aux/install-gcc
      - run: chown -R nobody .
      - name: make check-unit
        run: |
          runuser -u nobody -- sh -ec 'autoreconf -i; mkdir build; cd build; ../configure CFLAGS=-O0; make check-unit'

  # The weekly run has a job for each part of ./check --all.
  plan:
    runs-on: ubuntu-24.04
    outputs:
      options: ${{ steps.parts.outputs.options || '["", "--extended"]' }}
    steps:
      - uses: actions/checkout@v4
      - id: parts
        if: github.event_name == 'schedule'
        run: echo "options=$(./check --list | awk '{ print $1 }' | jq -sc 'map("--part=\(.)")')" >>"$GITHUB_OUTPUT"

  check:
    needs: plan
    strategy:
      fail-fast: false
      matrix:
        option: ${{ fromJSON(needs.plan.outputs.options) }}
    runs-on: ubuntu-24.04
    container:
      image: debian:12
      # The tests create namespaces, mounts and VMs. --init reaps the processes that they orphan.
      options: --privileged --init --shm-size=4g
    timeout-minutes: 120
    steps:
      # Without git, the checkout would have no history, and the upgrade tests and lint would be skipped.
      - run: apt-get update && apt-get install -y --no-install-recommends ca-certificates git
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: mamba-org/setup-micromamba@v2
        with:
          micromamba-binary-path: /usr/local/bin/micromamba
          init-shell: none
      - run: build-aux/install-gcc
      - run: ./check ${{ matrix.option }}
      - if: failure()
        uses: actions/upload-artifact@v4
        with:
          name: logs${{ matrix.option }}
          path: |
            build/check-logs/
            build/check-all/
            build/fuzzers/fuzz/*-crash-*
