      - if: always() && hashFiles('results/failed-before.json') != ''
        run: tar -czf "$RUNNER_TEMP/coup-record.tar.gz" --ignore-failed-read results/failed-before.json results/failures results/crash-points
      - if: always()
        uses: actions/upload-artifact@v6
        with: { name: coup-record, path: "${{ runner.temp }}/coup-record.tar.gz", retention-days: 30, overwrite: true }
