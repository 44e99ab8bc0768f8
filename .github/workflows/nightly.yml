# Runs tests with many seeds for several hours. Failing seeds are saved, and are tried first the next night.
# The steps run as root, because a killed container otherwise keeps its unsynced data, and some tests are skipped.
name: nightly
on:
  schedule:
    - cron: '17 1 * * *'
  workflow_dispatch:
permissions:
  contents: read
concurrency: nightly # a second run waits, because both would write the record of failures

jobs:
  nightly:
    runs-on: ubuntu-24.04
    timeout-minutes: 350
    env:
      FAILED: |
        results
        **/testdata/fuzz
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - name: Allow user namespaces
        run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
      - name: Restore the previous night's failures
        uses: actions/cache/restore@v5
        with:
          path: ${{ env.FAILED }}
          key: failed-${{ github.run_id }}
          restore-keys: failed-
      - name: Cache the programs of the Kubernetes tests
        uses: actions/cache@v5
        with:
          path: ~/.cache/coup
          key: programs-${{ hashFiles('internal/testing/kubetest/programs.go', 'internal/testing/kubetest/cloudnativepg_test.go') }}
      - run: sudo -E env "PATH=$PATH" .ci/run nightly
      - name: Return the files to the runner's user
        if: always()
        run: sudo chown -hR "$(id -u):$(id -g)" . ~/.cache ~/go
      - name: Show the report
        if: always()
        run: cat results/runs/latest/summary.md results/mutants.md >> "$GITHUB_STEP_SUMMARY"
      - name: Save failures for the next night
        if: always()
        uses: actions/cache/save@v5
        with:
          path: ${{ env.FAILED }}
          key: failed-${{ github.run_id }}
      - uses: actions/upload-artifact@v6
        if: always()
        with:
          name: nightly
          path: |
            ${{ env.FAILED }}
            !results/**/nodes/*/data*/**
            !results/**/nodes/*/image-*/**

  batch:
    runs-on: ubuntu-24.04
    timeout-minutes: 350
    env:
      RECORD: |
        results/failed-before.json
        results/failures
        results/crash-points
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - name: Allow user namespaces
        run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
      - uses: actions/cache/restore@v5
        with:
          path: ${{ env.RECORD }}
          key: batch-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: batch-
      - run: sudo -E env "PATH=$PATH" .ci/run batch
      - name: Return the files to the runner's user
        if: always()
        run: sudo chown -hR "$(id -u):$(id -g)" . ~/.cache ~/go
      - name: Show the report
        if: always()
        run: cat results/runs/latest/summary.md >> "$GITHUB_STEP_SUMMARY"
      - uses: actions/cache/save@v5
        if: always()
        with:
          path: ${{ env.RECORD }}
          key: batch-${{ github.run_id }}-${{ github.run_attempt }}
      - uses: actions/upload-artifact@v6
        if: always()
        with:
          name: batch
          path: |
            results
            !results/**/nodes/*/data*/**
            !results/**/nodes/*/image-*/**

  # Tests of coup's own verdicts. Together they exceed the time limit of one job.
  verdicts:
    strategy:
      fail-fast: false
      matrix:
        include:
          - steps: reseeded
          - steps: checkers
          - steps: benchmark
          - steps: calibrate
    name: ${{ matrix.steps }}
    runs-on: ubuntu-24.04
    timeout-minutes: 350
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
      - uses: actions/upload-artifact@v6
        if: failure()
        with:
          name: ${{ matrix.steps }}
          path: |
            results
            !results/**/nodes/*/data*/**
            !results/**/nodes/*/image-*/**

  gallery:
    strategy:
      fail-fast: false
      matrix:
        shard: [1, 2, 3, 4, 5, 6]
    runs-on: ubuntu-24.04
    timeout-minutes: 350
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - name: Allow user namespaces
        run: sudo sysctl -w kernel.apparmor_restrict_unprivileged_userns=0
      - run: sudo -E env "PATH=$PATH" .ci/run gallery
        env:
          SHARD: ${{ matrix.shard }}/${{ strategy.job-total }}
      - name: Return the files to the runner's user
        if: always()
        run: sudo chown -hR "$(id -u):$(id -g)" . ~/.cache ~/go
