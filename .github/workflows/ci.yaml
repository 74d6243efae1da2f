# Each job calls ./dev, so that it can be repeated on any machine.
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
  dev:
    name: ${{ matrix.name }}
    runs-on: ubuntu-24.04
    timeout-minutes: 120
    strategy:
      fail-fast: false
      matrix:
        include:
          - name: test
            command: ./dev test
          # The other stages of .ci/run install packages and make namespaces, so they need root.
          - name: gate
            command: sudo env "HOME=$HOME" "PATH=$PATH" CI=true ./dev test gate
          - name: sanitize
            command: ./dev sanitize
    steps:
      - uses: actions/checkout@v7
        with:
          # Lint asks the history which files are new.
          fetch-depth: 0
      - if: matrix.name == 'gate'
        uses: ./.github/actions/languages
      - uses: actions/cache@v6
        with:
          path: ~/.cache/quorum-bazel
          key: ${{ matrix.name }}-${{ hashFiles('third_party/toolchain/cxx.lock') }}-${{ github.sha }}
          restore-keys: ${{ matrix.name }}-${{ hashFiles('third_party/toolchain/cxx.lock') }}-
      - run: ${{ matrix.command }}
