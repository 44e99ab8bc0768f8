# Plays the commands of a file, the first argument, in a network of its own. Hosts are addresses of its loopback, and each has a /var/lib/raftnode of its
# own. A line is a host, a sign and a command:
#   n1 > COMMAND   must end well within 90 s; it is tried again until it does
#   n1 & COMMAND   goes on in the background, in place of the node that ran on the host
#   n1 x           the host's node is killed, and its disk lost; "n1 ." only kills the node
set -u
ip link set lo up
for last in 11 12 13 14 15 16 31; do ip addr add 10.0.0.$last/32 dev lo; done
mount -t tmpfs tmpfs /var/lib && mkdir /var/lib/raftnode || exit 1
story=$(<"$1"); export T=$2; cd "$T"; mkdir bin disks
printf '#!/bin/bash\nexec "%s" "$@"\n' "$RAFTNODE" >bin/raftnode; chmod +x bin/raftnode
export PATH=$T/bin:$PATH RAFTNODE_AT=10.0.0.11:4100
unset RAFTNODE
declare -A nodes
trap 'kill -9 ${nodes[*]} 2>/dev/null; wait' EXIT

on() { # HOST COMMAND
  mkdir -p disks/$1
  HOST=$1 COMMAND=$2 exec unshare -m bash -c '
    mount --bind disks/$HOST /var/lib/raftnode; eval "$COMMAND"'
}
stop() { [ -z "${nodes[$1]:-}" ] || { kill -9 ${nodes[$1]}; wait ${nodes[$1]}; unset "nodes[$1]"; } 2>/dev/null; }

while read -r host sign command <&3; do
  case "$sign" in
  '&') stop $host; on $host "exec $command" >>$host.log 2>&1 & nodes[$host]=$! ;;
  x) stop $host; rm -rf disks/$host/* ;;
  .) stop $host ;;
  '>')
    SECONDS=0
    until (on $host "$command") >out 2>&1; do
      [ $SECONDS -lt 90 ] || { echo "$host\$ $command"; cat out; tail -n 5 *.log; exit 1; }
      sleep 0.3
    done ;;
  esac
done 3<<<"$story"
