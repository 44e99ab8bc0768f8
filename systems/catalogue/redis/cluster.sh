# Starts a server of a Redis Cluster. The first one makes the cluster. Further arguments are for the server.
address=$1 port=$2 data=$3 peers=$(echo "$4" | tr , ' ') number=$5
shift 5
cd "$data" || exit 1
if [ "$number" = 1 ] && [ ! -f made ]; then
  (
    for peer in $peers; do
      until redis-cli -h "${peer%:*}" -p "$port" ping; do sleep 0.2; done
    done
    redis-cli --cluster create $peers --cluster-replicas 1 --cluster-yes && touch made
  ) >making.log 2>&1 &
fi
manifest=appendonlydir/appendonly.aof.manifest
[ ! -e "$manifest" ] || echo y | redis-check-aof --fix "$manifest"
exec redis-server --bind "$address" --port "$port" --protected-mode no --dir "$data" --appendonly yes \
  --cluster-enabled yes --cluster-node-timeout 2000 --cluster-announce-ip "$address" "$@"
