      # GitHub drops a cache after seven unused days, or to make room. The record then comes from an earlier night.
      - if: hashFiles('results/failed-before.json') == ''
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          for id in $(gh run list --workflow coup-nightly.yml --branch "$GITHUB_REF_NAME" --status completed --json databaseId --jq '.[].databaseId'); do
            if gh run download "$id" --name coup-record --dir "$RUNNER_TEMP/earlier"; then
              tar -xzf "$RUNNER_TEMP/earlier/coup-record.tar.gz"
              break
            fi
          done
