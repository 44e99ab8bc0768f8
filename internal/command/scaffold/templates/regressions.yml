      # Each regression test takes about 45 s. The job ends at the first that does not pass.
      - if: hashFiles('DIRECTORY/*.script') != ''
        run: |
          for file in DIRECTORY/*.script; do
            COUP run --faults "script=$file" FLAG & echo $! >"$RUNNER_TEMP/coup.pid"; wait $!
            cat results/runs/latest/summary.md >> "$GITHUB_STEP_SUMMARY"
          done
