# shellcheck shell=bash
# Stands in for the services that a step would reach over the network. Functions do not reach coup itself.

# There is no earlier run.
gh() { [ "$1 $2" = 'run list' ]; }

# The packages must be installed already. On a real runner, the Docker daemon sees coup's mounts, so root returns to the
# mount namespace DOCKER_MOUNTS if that is set.
sudo() {
  case "$1 $2${DOCKER_MOUNTS:+ with Docker}" in
    '-E env with Docker') command sudo -E nsenter "--mount=$DOCKER_MOUNTS" env --chdir "$PWD" "${@:3}" ;;
    'apt-get update'*) ;;
    'apt-get install'*) dpkg --status "${@:4}" >/dev/null ;;
    *) command sudo "$@" ;;
  esac
}

# Compose 1.29 takes the place of a missing plugin. It never pulls an image that has no name.
docker() {
  if [ "$1" != compose ] || command docker compose version >/dev/null 2>&1; then
    command docker "$@"
    return
  fi
  local word words=()
  for word in "${@:2}"; do
    if [ "$word" != --ignore-buildable ]; then words+=("$word"); fi
  done
  docker-compose "${words[@]}"
}
