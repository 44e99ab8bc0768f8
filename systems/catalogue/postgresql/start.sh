# Starts PostgreSQL, which refuses to run as root.
address=$1 port=$2 data=$3
bin=$(ls -d /usr/lib/postgresql/*/bin | tail -n 1)
run() { exec setpriv --reuid postgres --regid postgres --keep-groups "$@"; }
chmod a+x "$data/.." && cd "$data" || exit 1
# If coup runs without root, there is no other user to become. A user namespace then gives this one another name.
chown postgres . 2> /dev/null || run() { exec unshare --map-user=postgres --map-group=postgres "$@"; }
if [ ! -d pg ]; then
  rm -rf new # left by a crash during the first start
  (run "$bin/initdb" -D new -E UTF8 --locale C.UTF-8 -A trust) && echo 'host all all 0.0.0.0/0 trust' >> new/pg_hba.conf &&
    sync new/pg_hba.conf && mv new pg && sync . || exit 1 # what is not synced is gone with the power
fi
# A power loss during startup can leave this lock file empty or torn. PostgreSQL then asks an operator to remove it.
rm -f pg/postmaster.pid ".s.PGSQL.$port.lock"
run "$bin/postgres" -D pg -h "$address" -p "$port" -k "$data" -c max_connections=200 -c deadlock_timeout=20ms
