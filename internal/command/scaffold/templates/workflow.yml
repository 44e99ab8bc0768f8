# Runs coup WHEN. The job fails unless the verdict is a pass. Failures that coup.toml lists as known are accepted.
# It expects coup's source in the directory "coup" of this repository, for example as a git submodule.
name: WORKFLOW
TRIGGER
permissions:
  actions: read
  contents: read
jobs:
  coup:
    # Other branches are tested through their pull requests.
    if: github.event_name != 'push' || github.ref_name == github.event.repository.default_branch
    runs-on: ubuntu-24.04
    timeout-minutes: MINUTES
    steps:
      - uses: actions/checkout@v6
        with: { submodules: true }
      - uses: actions/setup-go@v6
        with: { go-version-file: coup/go.mod, cache-dependency-path: "**/go.sum" }
      - run: make -C coup install
      # From here on, go is the version of your own module.
      - if: hashFiles('GO_MODULE') != ''
        uses: actions/setup-go@v6
        env: { GOTOOLCHAIN: auto } # the first setup has set it to local, with which your toolchain line is ignored
        with: { go-version-file: GO_MODULE, cache: false }
      # The cache has the record of failures, and of the faults that have been tested.
      - uses: actions/cache/restore@v5
        with:
          path: |
            results/failed-before.json
            results/failures
            results/crash-points
          key: WORKFLOW-results-${{ github.run_id }}-${{ github.run_attempt }}
          restore-keys: WORKFLOW-results-
      # RESTORE
      # INSTALL
      # Add the steps that build or install your system, and your client's libraries, here.
      # CONTAINERS
      # coup needs root to discard the unsynced data of a killed container, and to read its log files.
      # If the client needs a password, pass it from a secret in the key env of each step that runs coup.
      # REGRESSIONS
      - run: COUP ARGUMENTS & echo $! >"$RUNNER_TEMP/coup.pid"; wait $!
      # GitHub cancels only the shell of that step. When interrupted, coup checks the run so far and writes its reports.
      - if: cancelled()
        run: |
          if pid=$(cat "$RUNNER_TEMP/coup.pid") && sudo kill -TERM "$pid"; then
            timeout 180 tail --pid="$pid" -f /dev/null
          fi
      # The uploads must be able to read the results, whoever wrote them.
      - if: always()
        run: mkdir -p results && sudo chown -hR "$(id -u):$(id -g)" results && chmod -R u+rwX results
      - if: always()
        run: cat results/runs/latest/summary.md >> "$GITHUB_STEP_SUMMARY" || echo 'coup did not run.' >> "$GITHUB_STEP_SUMMARY"
      - if: always()
        uses: actions/cache/save@v5
        with:
          path: |
            results/failed-before.json
            results/failures
            results/crash-points
          key: WORKFLOW-results-${{ github.run_id }}-${{ github.run_attempt }}
      - if: always()
        run: |
          mkdir "$RUNNER_TEMP/coup-reports"
          find results -name nodes -prune -o -type f \( -name '*.html' -o -name junit.xml \) -exec cp --parents -t "$RUNNER_TEMP/coup-reports" {} +
      - if: always()
        uses: actions/upload-artifact@v6
        with: { name: coup-reports, path: "${{ runner.temp }}/coup-reports", retention-days: 14, overwrite: true }
      # Unpack this archive, and use `coup replay`. It omits the nodes' data and configuration files, and a soak's copies
      # of your files, because coup cannot remove secrets from those. If they have none, you can archive all of results.
      - if: failure() || cancelled()
        run: |
          find results -regextype posix-extended \( -type d -name program -o -regex '.*/nodes/[^/]+/.+' \
            ! -regex '.*/nodes/[^/]+/(logs|(logs/)?[^/]+\.log|stream\.[0-9]+\.tsv|actions\.ndjson|image-[0-9]+\.txt)' \) \
            -prune -o -print0 | tar --null --no-recursion -T - -czf "$RUNNER_TEMP/coup-evidence.tar.gz"
      - if: failure() || cancelled()
        uses: actions/upload-artifact@v6
        with: { name: coup-evidence, path: "${{ runner.temp }}/coup-evidence.tar.gz", retention-days: 14, overwrite: true }
      # SAVE
