# Functions that .ci/run, .ci/nightly and bench/publish/run share. They need Debian with Go and micromamba, and install
# everything else.

scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT

sudo=
[ "$(id -u)" = 0 ] || sudo=sudo

# step prints a heading with the time since the script started.
step() { printf '\n== %d:%02d %s\n' $((SECONDS / 60)) $((SECONDS % 60)) "$*"; }

# from_debian installs those of the given packages that are missing.
from_debian() {
  local package missing=()
  for package; do
    [ "$(dpkg-query -W -f '${db:Status-Status}' "$package" 2>/dev/null)" = installed ] || missing+=("$package")
  done
  [ ${#missing[@]} -gt 0 ] || return 0
  $sudo apt-get update -qq
  $sudo env DEBIAN_FRONTEND=noninteractive apt-get install -y -qq --no-install-recommends "${missing[@]}" >/dev/null
}

# from_conda NAME PACKAGE... installs packages from conda-forge in $scratch/NAME.
from_conda() { micromamba create -y -q -p "$scratch/$1" -c conda-forge "${@:2}"; }

# install_release_tools installs what cmd/package/release and cmd/package/publish need. The versions are fixed, because
# a release is reproducible only with the same ones.
install_release_tools() {
  from_conda release-tools goreleaser=2.11.2 syft=1.44.0 kubernetes-helm=4.2.0 crane=0.21.6 jq
  PATH=$scratch/release-tools/bin:$PATH
}

# install_test_programs installs the programs that `go test ./...` uses, and makes the tests fail instead of being
# skipped if one is missing.
install_test_programs() {
  step "from Debian: Redis 7.0 for the tests with an old server, client libraries and Chromium"
  from_debian redis-server redis-tools gcc iproute2 python3-redis python3-rq php-cli php-redis chromium strace
  type node npm >/dev/null 2>&1 || from_debian nodejs npm
  from_debian nginx libnginx-mod-nchan
  from_debian prometheus # for promtool
  redis-server --version
  export TROUPE_REQUIRE_REDIS=1 TROUPE_REQUIRE_CLIENTS=1
  # Debian's redis.conf must start a node. The file is copied because only root may read it.
  export TROUPE_DEBIAN_CONF=$scratch/redis.conf
  $sudo cat /etc/redis/redis.conf >"$TROUPE_DEBIAN_CONF"
  install_redis_and_valkey
}

# install_redis_and_valkey sets TROUPE_REDIS8_SERVER and TROUPE_VALKEY_SERVER, unless they are set.
install_redis_and_valkey() {
  step "from conda-forge: Redis 8.8 and Valkey 9.1, the oracles of the differential tests"
  # Each has its own prefix and stays off PATH, because both packages install a redis-server.
  if [ -z "${TROUPE_REDIS8_SERVER:-}" ]; then
    from_conda redis8 redis-server=8.8.0
    export TROUPE_REDIS8_SERVER=$scratch/redis8/bin/redis-server
  fi
  if [ -z "${TROUPE_VALKEY_SERVER:-}" ]; then
    from_conda valkey valkey-server=9.1.0
    export TROUPE_VALKEY_SERVER=$scratch/valkey/bin/valkey-server
  fi
  "$TROUPE_REDIS8_SERVER" --version
  "$TROUPE_VALKEY_SERVER" --version
}

# install_job_queues installs the libraries of bench/load/apps. BullMQ goes to $scratch/npm/node_modules.
install_job_queues() {
  step "BullMQ from npm, and Sidekiq and Celery from Debian"
  from_debian ruby-sidekiq python3-celery procps
  npm install --silent --no-audit --no-fund --ignore-scripts --prefix "$scratch/npm" bullmq@6.7.12 ioredis@5.9.2
}

# The packages that run under the race detector.
concurrent_packages=(
  ./actors/... ./cmd/server ./gateway/... ./shard/{engine,locks,search} ./coordinator
  ./coordinator/{cluster,dispatch/dispatcher,nodestep,saga}
  ./coordinator/cluster/{consensus/runner,consensus/wal,lifecycle,recovery,replication}
)
