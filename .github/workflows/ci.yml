name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  ci:
    runs-on: ubuntu-latest
    timeout-minutes: 90
    container:
      image: golang:1.26-bookworm # .ci/run installs the rest, as root on Debian
      options: --init --shm-size 1g # tests leave orphans to reap, and run several PostgreSQL servers
    steps:
      - uses: actions/checkout@v5
        with:
          fetch-depth: 0 # the compatibility tests build a release from the history
      - uses: actions/setup-node@v5
        with:
          node-version: 20
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"
      - run: .ci/run
