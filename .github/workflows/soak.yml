# Tests one cluster for hours while its leaders exit and faults are injected. Start this workflow manually.
name: soak
on:
  workflow_dispatch:
    inputs:
      duration:
        description: Duration of the soak test, at most 5h
        default: 2h
permissions:
  contents: read

jobs:
  soak:
    runs-on: ubuntu-24.04
    timeout-minutes: 350
    env:
      DURATION: ${{ inputs.duration }}
    steps:
      - uses: actions/checkout@v6
      - uses: actions/setup-go@v6
        with:
          go-version-file: go.mod
      - run: sudo -E env "PATH=$PATH" .ci/run soak
      - name: Return the files to the runner's user
        if: always()
        run: sudo chown -hR "$(id -u):$(id -g)" . ~/.cache ~/go
      - name: Show the report
        if: always()
        run: cat results/runs/latest/summary.md >> "$GITHUB_STEP_SUMMARY"
      - uses: actions/upload-artifact@v6
        if: always()
        with:
          name: soak
          path: |
            results/runs
            !results/**/nodes/*/data*/**
            !results/**/nodes/*/image-*/**
