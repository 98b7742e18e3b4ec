name: CI

on:
  push:
    branches: [main]
  pull_request:
  workflow_call:

permissions:
  contents: read

jobs:
  test:
    strategy:
      fail-fast: false
      matrix:
        runner: [ubuntu-24.04, ubuntu-24.04-arm]
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 60
    container:
      image: debian:12
      # The tests create namespaces and mounts, and need orphaned processes to be reaped.
      options: --privileged --init
    steps:
      - name: Install git, without which the checkout has no history
        run: apt-get update && apt-get install -y --no-install-recommends ca-certificates git
      # Ubuntu 24.04 denies unprivileged user namespaces, also inside a container. The tests of an unprivileged daemon need them.
      - name: Allow user namespaces on the runner
        run: |
          setting=/proc/sys/kernel/apparmor_restrict_unprivileged_userns
          [ ! -e $setting ] || echo 0 >$setting
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the compatibility tests use earlier releases
          persist-credentials: false
      - uses: ./.github/actions/toolchain
      - run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/run
