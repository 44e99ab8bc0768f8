# The checks that every change must pass. You can also run each step locally.
# docs/guides/ci.md explains how coup's exit codes affect a job.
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
  test:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - name: Allow user namespaces
        run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
      - run: sudo apt-get update -qq
      - run: sudo apt-get install -y -qq flake8 mypy shellcheck
      - run: make lint
      - run: make test

  clusters:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - name: Allow user namespaces
        run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
      - run: sudo apt-get update -qq
      - run: examples/redis/image.sh # builds an image that some cluster tests need
      - run: make cluster-tests

  search:
    runs-on: ubuntu-24.04
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - name: Allow user namespaces
        run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
      - run: make seeded-tests
      - run: make crash-tests SEEDS=400
      - run: make sweep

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
      - run: go test ./history ./internal/plaintext ./raftnode/fsm ./raftnode/raft ./raftnode/wire ./raftlab/scenario ./raftlab/sim
      - run: go run ./cmd/coup verify --env sim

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
      - run: make run ENV=docker
      - name: Show the report
        if: always()
        run: cat results/runs/latest/summary.md >> "$GITHUB_STEP_SUMMARY"
      - uses: actions/upload-artifact@v6
        if: always()
        with:
          name: run
          path: results/runs
