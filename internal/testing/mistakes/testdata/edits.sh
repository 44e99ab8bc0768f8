# shellcheck shell=sh
# The edits that a user makes to the files of `coup init`.

# edit FILE SCRIPT applies a script of sed, and fails if that changes nothing.
edit() { sed -i.old "$2" "$1" && ! cmp -s "$1" "$1.old"; }

protocol() { coup init --protocol "$1"; }

# redis FLAGS tests a Redis with further flags.
redis() { protocol redis && edit coup.toml "s/--appendfsync always/& $*/"; }

single_etcd() { protocol etcd && edit coup.toml 's/^nodes.*/nodes = 1/'; }

# The server gets its user on a private port, before clients can reach it.
etcd_with_password() {
  single_etcd
  edit coup.toml 's/^  "etcd",/  "sh", "auth.sh", "--bcrypt-cost=4",/'
  cat >auth.sh <<'END'
etcd "$@" --listen-client-urls http://127.0.0.1:2400 &
post() { curl -sf --noproxy '*' --retry 30 --retry-delay 1 --retry-all-errors "http://127.0.0.1:2400/v3/auth/$1" -d "$2"; }
post user/add '{"name":"root","password":"secret"}'
post role/add '{"name":"root"}'
post user/grant '{"user":"root","role":"root"}'
post enable '{}'
kill $! && wait
exec etcd "$@"
END
}

postgresql_with_password() {
  protocol postgresql
  edit coup_start.sh 's|^if |echo secret >password\n&|; s|-A trust|& --pwfile password|; s|/0 trust|/0 password|'
}

mariadb_with_password() { protocol mariadb && edit coup_start.sh "s/create user coup/& identified by 'secret'/"; }

udp_server() {
  coup init
  edit coup_server.py 's/StreamRequest/DatagramRequest/; s/ThreadingTCP/ThreadingUDP/'
  edit coup_client.py 's/^import json/&, socket/; /A TCP connection/a\
    def __init__(self, *at):\
        self.socket = socket.socket(type=socket.SOCK_DGRAM)\
        self.socket.connect(at)\
        self.stream = self.socket.makefile("rb")'
}

# method DEFINITION adds a method to the Python client.
method() { edit coup_client.py "s/^    # For a replicated/    $1\n&/"; }

# rejects CONDITION ERROR makes requests fail while a condition on the server's age in seconds holds.
rejects() {
  coup init
  edit coup_server.py "s/^import os/&, time; begun = time.time()/
    s/response = /&'no' if time.time() - begun $1 else /"
  edit coup_client.py "s/return \(json.loads.*\)/if (r := \1) == 'no': raise coup.Refused('$2')\n        return r/"
}

# model MISTAKE tests the stand-in server against a model with a mistake.
model() {
  coup init
  method 'get, put = read, write'
  echo 'workloads = ["own"]' >>coup.toml
  export MISTAKE="$1" PROGRAM=tester FLAGS="--workload own --faults none --duration 4s"
}
