name: CI

on:
  push:
    branches: [main]
  pull_request:

permissions:
  contents: read

jobs:
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    container:
      # .ci/run needs root on Debian. The tests create namespaces and mounts, and keep journals in /dev/shm.
      image: node:26-trixie
      options: --privileged --init --shm-size 4g
    steps:
      - uses: actions/checkout@v5
        with:
          # Lint compares the files with earlier commits.
          fetch-depth: 0
          persist-credentials: false
      # The tests install other Python versions with it.
      - uses: mamba-org/setup-micromamba@v2
        with:
          init-shell: none
      # git refuses a checkout that belongs to another user.
      - run: chown -R root:root .
      - run: .ci/run
