#!/usr/bin/env bash
# Usage: sudo.sh COMMAND...
#
# Runs the tests as root, for `go test -exec`. They fill the user's cache of programs, which is returned to the user
# afterward, like the results. Go's own caches are root's.
set -euo pipefail
cache=${XDG_CACHE_HOME:-$HOME/.cache} results=$(dirname "$0")/../../../results/kubernetes
mkdir -p "$cache/coup" "$results"
trap 'sudo chown -R "$(id -u):$(id -g)" "$cache/coup" "$results"' EXIT
sudo -H env "PATH=$PATH:/usr/sbin" "XDG_CACHE_HOME=$cache" GOCACHE=/root/.cache/go-build GOFLAGS= \
  "GOPROXY=$(go env GOPROXY)" "$@"
