#!/bin/sh
# Usage: unshare --mount machine.sh HOME UID GOCACHE GOMODCACHE
#
# Makes a new mount namespace resemble GitHub's runner, prints "ready", and keeps it until standard input ends. The
# user and the rule for sudo exist only in this namespace.
set -eu
home=$1 id=$2
[ "$(readlink /proc/self/ns/mnt)" != "$(readlink "/proc/$PPID/ns/mnt")" ]

mkdir "$home/.layers"
mount -t tmpfs layers "$home/.layers"

# overlay DIRECTORY TARGET shows a directory at the target, and keeps all changes to it in memory.
overlay() {
  layer=$(mktemp -d "$home/.layers/XXXXXX")
  mkdir -p "$layer/upper" "$layer/work" "$2"
  mount -t overlay -o "lowerdir=$1,upperdir=$layer/upper,workdir=$layer/work" overlay "$2"
}

overlay /etc /etc
echo "coup-runner:x:$id:$id::$home:/bin/bash" >>/etc/passwd
echo 'coup-runner:*:20000::::::' >>/etc/shadow
echo "coup-runner:x:$id:" >>/etc/group
echo 'coup-runner ALL=(ALL) NOPASSWD:ALL' >/etc/sudoers.d/coup-runner
chmod 440 /etc/sudoers.d/coup-runner

# These stand in for the cache of actions/setup-go.
mkdir -p "$home/.cache" "$home/go/pkg"
chown -R "$id:$id" "$home/.cache" "$home/go"
overlay "$3" "$home/.cache/go-build"
overlay "$4" "$home/go/pkg/mod"
find "$home/.cache/go-build" -maxdepth 1 -exec chown "$id:$id" {} +
chown "$id:$id" "$home"

echo ready
cat >/dev/null
