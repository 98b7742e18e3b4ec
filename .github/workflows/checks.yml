name: Checks

on:
  schedule:
    - cron: "17 2 * * 6"
  workflow_dispatch:
  workflow_call:
    inputs:
      steps:
        description: A JSON list of arguments of tools/check, each for one job
        type: string
        required: true

permissions:
  contents: read

jobs:
  list:
    runs-on: ubuntu-24.04
    outputs:
      steps: ${{ steps.list.outputs.steps }}
    steps:
      - uses: actions/checkout@v4
        with:
          persist-credentials: false
      - id: list
        run: echo "steps=$(basename -s .sh tools/checks/*.sh | jq -Rnc '[inputs]')" >>"$GITHUB_OUTPUT"

  # One job for each step of tools/check. The step `packages` runs tools/release.
  check:
    needs: list
    strategy:
      fail-fast: false
      matrix:
        step: ${{ fromJSON(inputs.steps || needs.list.outputs.steps) }}
    runs-on: ubuntu-24.04
    timeout-minutes: 300
    container:
      image: debian:12
      # The checks create namespaces and mounts, and need orphaned processes to be reaped.
      options: --privileged --init
    env:
      STEP: ${{ matrix.step }}
    steps:
      - name: Install git, without which the checkout has no history
        run: apt-get update && apt-get install -y --no-install-recommends ca-certificates git
      - name: Allow user namespaces on the runner
        run: |
          setting=/proc/sys/kernel/apparmor_restrict_unprivileged_userns
          [ ! -e $setting ] || echo 0 >$setting
      - uses: actions/checkout@v4
        with:
          fetch-depth: 0 # the upgrade checks build earlier releases
          persist-credentials: false
      - run: git config --system --add safe.directory "$GITHUB_WORKSPACE"
      - uses: ./.github/actions/toolchain
      - run: tools/bootstrap --test --lint --browser --python
      - if: matrix.step == 'kafka' || matrix.step == 'release'
        run: apt-get install -y --no-install-recommends default-jre-headless maven
      - run: tools/check "$STEP"
