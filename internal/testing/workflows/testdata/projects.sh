# shellcheck shell=bash
# Each function turns the current directory into a project with a correct store, and runs `coup init --ci` in it.
# ROOT is coup's checkout, and NAME is unique. With SYNCS=false, the store never syncs.

# never_sync FILE EDIT removes the calls that sync from a file, if the test asks for that.
never_sync() {
  if ! "$SYNCS"; then
    sed -i "$2" "$1"
    if grep -E 'fsync\(|Sync\(' "$1"; then return 1; fi
  fi
}

python() {
  coup init --ci
  never_sync coup_server.py '/os.fsync(/d'
}

golang() {
  coup init --ci --language go
  never_sync coup_server.go 's/[a-z]*\.Sync()/error(nil)/g'
}

protocol() { coup init --ci --protocol "$1"; }

# dockerfile SYSTEM writes the Dockerfile of a store, its client, and a system file with the given keys.
dockerfile() {
  cp "$ROOT/examples/stores/client.py" "$ROOT/examples/stores/single/main.go" .
  never_sync main.go 's/ || file.Sync() != nil//; s/file.Truncate(int64(len(text)))/error(nil)/'
  CGO_ENABLED=0 go build -o store main.go
  printf 'FROM scratch\nLABEL workflow-test=%s\nCOPY store /\nENTRYPOINT ["/store"]\n' "$NAME" >Dockerfile
  printf '%s\nport = 8080\nclient = ["python3", "client.py"]\n' "$1" >coup.toml
  coup init --ci
}

start='nodes = 1
start = ["-log", "{data}/store.log"]'

build() { dockerfile "build = '.'"$'\n'"$start"; }

regression() {
  build
  mkdir coup-regressions
  printf '%s\n' '#: version 1' '#: signature lost write' 'wait until 20 writes' 'crash all' \
    >coup-regressions/lost-write.script
}

image() {
  dockerfile "image = '$NAME'"$'\n'"$start"
  docker build --quiet --tag "$NAME" .
}

# composed SYSTEM SOURCE is like dockerfile, and adds a compose file that mounts a volume or a directory.
composed() {
  echo "services: {store: {build: ., command: [-log, /data/store.log], volumes: ['$2:/data']}}" >docker-compose.yml
  echo 'volumes: {data: {}}' >>docker-compose.yml
  dockerfile "$1"
}

compose() { composed "compose = 'docker-compose.yml'" ./data; }

project() { composed "project = '$NAME'" data; }

# remove_containers removes what a project and its job have left in Docker.
remove_containers() {
  docker ps -aq --filter "label=workflow-test=$NAME" | xargs -r docker rm -fv
  docker volume ls -q --filter "label=com.docker.compose.project=$NAME" | xargs -r docker volume rm
  docker network ls -q --filter "label=com.docker.compose.project=$NAME" | xargs -r docker network rm
  docker images -q --filter "label=workflow-test=$NAME" | sort -u | xargs -r docker rmi -f
}
