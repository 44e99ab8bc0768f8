# The checks that every change must pass. .ci/run defines the steps, so you can also run each one locally.
# docs/guides/ci.md explains how coup's exit codes affect a job.
# The steps run as root, because a killed container otherwise keeps its unsynced data, and some tests are skipped.
name: ci
on:
  pull_request:
  push:
    branches: [main]
  workflow_dispatch:
permissions:
  contents: read
concurrency:
  group: ci-${{ github.ref }}
  cancel-in-progress: true

jobs:
  required:
    strategy:
      fail-fast: false
      matrix:
        include:
          - steps: check test
          - steps: clusters lint browser
          - steps: race
          - steps: runs simulator crashes
          - steps: seeded mutants liars
    name: ${{ matrix.steps }}
    runs-on: ubuntu-24.04
    timeout-minutes: 45
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - name: Allow user namespaces
        run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
      - run: sudo -E env "PATH=$PATH" .ci/run ${{ matrix.steps }}
      - name: Return the files to the runner's user
        if: always()
        run: sudo chown -hR "$(id -u):$(id -g)" . ~/.cache ~/go

  elsewhere:
    strategy:
      fail-fast: false
      matrix:
        system: [ubuntu-24.04-arm, macos-latest, windows-latest]
    runs-on: ${{ matrix.system }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - run: .ci/run portable
        shell: bash

  run:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    env:
      DURATION: ${{ github.event_name == 'pull_request' && '5m' || '10m' }}
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - run: sudo -E env "PATH=$PATH" .ci/run long
      - name: Return the files to the runner's user
        if: always()
        run: sudo chown -hR "$(id -u):$(id -g)" . ~/.cache ~/go
      - name: Show the report
        if: always()
        run: cat results/runs/latest/summary.md >> "$GITHUB_STEP_SUMMARY"
      - uses: actions/upload-artifact@v6
        if: always()
        with:
          name: run
          path: |
            results/runs
            !results/**/nodes/*/data*/**
            !results/**/nodes/*/image-*/**
