# shellcheck shell=bash
# Functions for the rules in rules_test.go. They run in the page's temporary directory. ROOT is the repository, and
# PAGE is the file of the page.

installed() { coup systems | grep -q "^$1 .* ready$"; }

# machines N COMMAND... runs a command where ssh reaches N simulated machines, and where no Docker daemon is visible.
machines() { DOCKER_HOST='' "$ROOT/cluster/sshhosts/testdata/machines" "$@"; }

# shown TEXT prints the first fenced block of the page that contains TEXT.
shown() {
  awk -v text="$1" '/^```/ { if (inside && index(block, text)) { printf "%s", block; found = 1; exit }
                             inside = !inside; block = ""; next }
                    { block = block $0 "\n" }
                    END { exit !found }' "$PAGE"
}

# interrupt SECONDS COMMAND... stops a command that many seconds after it has created its run directory.
interrupt() {
  local before
  before=$(readlink results/runs/latest || true)
  "${@:2}" &
  for _ in $(seq 1200); do
    [ "$(readlink results/runs/latest)" = "$before" ] || break
    sleep 0.1
  done
  sleep "$1"
  kill $!
  wait $! || true
}

# checkout adds the files of the last commit, and the binaries, to the directory.
checkout() {
  git clone --quiet --shared "$ROOT" "$TMPDIR/checkout"
  cp -a "$TMPDIR/checkout/." .
  mkdir -p bin
  cp "$ROOT"/bin/{coup,raftnode} bin
}

# correct_store NAME... writes system files for the benchmark's replicated store, with none of its bugs enabled.
correct_store() {
  go build -C "$ROOT/benchmark" -o "$PWD/bin/" ./cmd/benchnode
  for name; do cp "$ROOT/benchmark/system.toml" "$name.toml"; done
}

simulated_run() { coup run --env sim --nodes 3 --seed 1 --duration 20s --rate 50 --faults kill-leader "$@"; }

# histories creates a run, and histories in the places where Jepsen stores them.
histories() {
  simulated_run --mix basic
  mkdir -p store/test/1
  ln -s test/1 store/latest
  coup export latest -o store/latest/history.edn
  printf '{:process 0, :type :%s, :f :read, :value %s}\n' invoke nil ok 0 >old.edn
}

# stored_runs creates the runs that docs/guides/results.md names.
stored_runs() {
  for name in 20261219T020000Z 20261220T010716Z; do
    simulated_run --name nightly
    mv "$(readlink -f results/runs/latest)" "results/runs/nightly/$name"
  done
  simulated_run
}

# failed_run creates a run with a violation that occurs in every replay. Its bug needs a fault: a race that a busy
# machine causes by itself need not recur.
failed_run() {
  correct_store store
  coup run --system store.toml --node-flag=-bug=sync-on-timer --env netns --nodes 3 --faults kill-all-syncing \
    --duration 14s --warm-up 1s --interval 4s --rate 200 || [ $? = 1 ]
}

# failing_scenario prints a scenario that violates an invariant although raftnode has no bug.
failing_scenario() { PAGE=$ROOT/docs/node/scenarios.md shown 'expect violation I16' | grep -v '^expect violation'; }

interrupted_batch() {
  printf 'budget = "1m"\n[[cells]]\ncommand = "sweep"\nworkers = 1\nlasts = "6s"\n' >short.toml
  interrupt 1 coup batch --profile short.toml
}

# shards creates the results directories of eight machines.
shards() {
  printf 'budget = "1m"\n[[cells]]\ncommand = "sweep"\nseeds = 2\nnodes = [3, 5]\nops = [500, 600, 700, 800]\n' \
    >eight.toml
  echo 'system = "raftnode"' >>eight.toml
  for i in $(seq 8); do coup batch --profile eight.toml --shard "$i/8" --results "shard-$i"; done
}

# redis_image copies the catalogue's files for Redis. It builds the image and renames it and the compose project, so
# that the test needs no registry and leaves your own redis:7 and shop alone.
redis_image() {
  cp "$ROOT"/systems/catalogue/redis/* .
  sed -i 's/redis:7/coup-manual-redis:7/; s/"shop"/"coup-manual-shop"/' ./*.toml compose.yaml
  docker image inspect coup-manual-redis:7 >/dev/null 2>&1 || ./image.sh coup-manual-redis:7
}

# with_shop COMMAND... runs a command while the compose project is up.
with_shop() {
  compose=(docker compose)
  docker compose version >/dev/null 2>&1 || compose=(docker-compose)
  compose+=(-f compose.yaml -p coup-manual-shop)
  trap '"${compose[@]}" down --volumes' EXIT
  "${compose[@]}" up -d
  "$@"
}

# etcd_service writes the page's system file, a client, and the script with-etcd, which starts etcd on three machines
# before it runs a command. The only systemd unit that the simulated machines have is named "served".
etcd_service() {
  shown 'unit ' | sed 's/"etcd"/"served"/' >etcd.toml
  sed 's/serializable=True/serializable=False/' "$ROOT/systems/catalogue/etcd/client.py" >client.py
  cat >start <<'END'
#!/bin/sh
cd /var/lib/served
address=10.98.0.1$(hostname | tr -d m)
setsid etcd --name "$(hostname)" --data-dir data \
  --initial-cluster m1=http://10.98.0.11:2380,m2=http://10.98.0.12:2380,m3=http://10.98.0.13:2380 \
  --listen-peer-urls "http://$address:2380" --initial-advertise-peer-urls "http://$address:2380" \
  --listen-client-urls http://0.0.0.0:2379 --advertise-client-urls "http://$address:2379" >>log 2>&1 </dev/null &
echo $! >pid
END
  cat >with-etcd <<'END'
#!/bin/sh -e
for m in m1 m2 m3; do
  ssh $m 'mkdir /var/lib/served && cd /var/lib/served && cat >start && chmod 755 start && ./start' <start
done
exec "$@"
END
  chmod 755 with-etcd
}

as_root() { if [ "$(id -u)" = 0 ]; then "$@"; else sudo -n "$@"; fi; }

# shows_bug SCRIPT... runs the script of a finding, and fails unless it reports the bug.
shows_bug() {
  local status=0
  as_root "$@" || status=$?
  [ "$status" = 1 ]
}

# debian_13 PACKAGES unpacks Debian 13, and writes the script in-debian-13, which runs a command with its programs.
debian_13() {
  mmdebstrap --quiet --variant=essential --include="python3,iproute2,e2fsprogs,mount,$1" trixie "$TMPDIR/trixie"
  cat >in-debian-13 <<EOF
#!/bin/sh
export PATH=/usr/sbin:/usr/bin
exec unshare --mount sh -ec \\
  'mount --bind "$TMPDIR/trixie/etc" /etc; mount --bind "$TMPDIR/trixie/usr" /usr; exec "\$@"' sh "\$@"
EOF
  chmod +x in-debian-13
}

# module_beside_checkout creates user/mine, a module that imports coup, next to the checkout user/coup.
module_beside_checkout() {
  mkdir -p user/mine
  ln -s "$ROOT" user/coup
  printf 'package mine\n\nimport _ "coup/couptest"\n' >user/mine/mine.go
  (cd user/mine && go mod init mine)
}
