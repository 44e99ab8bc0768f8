# Starts a server of a cluster of OVSDB. The first one makes the cluster, and the others join it. Number 0 joins an
# existing cluster through any of the peers. A seventh argument is a program that relays the control socket.
address=$1 port=$2 data=$3 number=$4 first=${5%%,*} schema=$6
cd "$data" || exit 1
if [ ! -f db ]; then
  rm -f new # left by a crash during the first start
  if [ "$number" = 1 ]; then
    ovsdb-tool create-cluster new "$schema" "tcp:$address:6644"
  elif [ "$number" = 0 ]; then
    # shellcheck disable=SC2046 # one argument for each peer
    ovsdb-tool join-cluster new registers "tcp:$address:6644" $(echo "$5" | sed 's/[^,]*/tcp:&:6644/g; s/,/ /g')
  else
    ovsdb-tool join-cluster new registers "tcp:$address:6644" "tcp:$first:6644"
  fi && sync new && mv new db && sync . || exit 1
fi
if [ "${7##*/}" = relay.py ]; then
  python3 "$7" "$address" 6650 control &
fi
exec ovsdb-server --remote="ptcp:$port:$address" --unixctl="$data/control" --log-file=/dev/null db
