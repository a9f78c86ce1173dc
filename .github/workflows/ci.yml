name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  # The matrix comes from .ci/run, so a new stage needs no change here.
  list:
    runs-on: ubuntu-latest
    timeout-minutes: 5
    outputs:
      stages: ${{ steps.list.outputs.stages }}
    steps:
      - uses: actions/checkout@v5
      - id: list
        shell: bash # with pipefail
        run: |
          # Each stage installs what it needs, so installs needs no job.
          stages=$(.ci/run --list | jq -Rcn '[inputs] - ["installs"]')
          echo "stages=$stages" >>"$GITHUB_OUTPUT"

  stage:
    name: ${{ matrix.stage }}
    needs: list
    strategy:
      fail-fast: false # one run reports everything
      matrix:
        stage: ${{ fromJSON(needs.list.outputs.stages) }}
    runs-on: ubuntu-latest
    timeout-minutes: 60
    container:
      image: python:3.15-bookworm # .ci/run installs the rest, as root on Debian
      options: --init --shm-size 1g # tests leave orphans to reap, and run several PostgreSQL servers
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the compatibility tests build a release from the history
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
          cache: false
      - uses: actions/setup-node@v5
        with:
          node-version: 26
      - uses: mamba-org/setup-micromamba@v2 # tests fetch Helm and PostgreSQL 18 from conda-forge
        with:
          init-shell: none
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/run "$STAGE"
        env:
          STAGE: ${{ matrix.stage }}

  # This is the one check for a branch rule to require. It always runs, because a skipped job counts as passed.
  ci:
    needs: stage
    if: always()
    runs-on: ubuntu-latest
    timeout-minutes: 5
    steps:
      - run: test "$RESULT" = success
        env:
          RESULT: ${{ needs.stage.result }}
