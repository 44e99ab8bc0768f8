#!/usr/bin/env bash
# Usage: cluster.sh DIR
#
# Runs node.sh in new namespaces and cgroups until standard input is closed, and then removes the cgroups and DIR. The
# caller holds the other end of standard input, so the cluster ends even if the caller is killed.
set -euo pipefail
dir=$1
group=$(basename "$dir")
mapfile -t hierarchies < <(findmnt --list --noheadings --types cgroup,cgroup2 --output TARGET)

clean_up() {
  local hierarchy
  set +e
  for hierarchy in "${hierarchies[@]}"; do
    for _ in {1..50}; do # a cgroup stays busy for a moment after its last process has exited
      [ -d "$hierarchy/$group" ] || break
      find "$hierarchy/$group" -depth -type d -delete 2>/dev/null || sleep 0.1
    done
  done
  rm -rf --one-file-system "$dir"
}
trap clean_up EXIT

for hierarchy in "${hierarchies[@]}"; do
  mkdir -p "$hierarchy/$group/node"
  if [ -e "$hierarchy/cpuset.cpus" ] && [ ! -e "$hierarchy/cgroup.controllers" ]; then # version 1 starts them empty
    for file in cpuset.cpus cpuset.mems; do
      tee "$hierarchy/$group/$file" "$hierarchy/$group/node/$file" <"$hierarchy/$file" >/dev/null
    done
  fi
done

(
  for hierarchy in "${hierarchies[@]}"; do echo "$BASHPID" >"$hierarchy/$group/node/cgroup.procs"; done
  echo "$BASHPID" >"$dir/pid"
  exec unshare --net --mount --pid --uts --ipc --mount-proc --kill-child bash "$dir/node.sh" "$dir"
)
