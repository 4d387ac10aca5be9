# shellcheck shell=bash
# Provides etcd and Redis for tools/bench-peers. Neither server is installed, so no service starts.

has_new_etcd() {
  local version
  version=$(etcd --version 2>/dev/null | awk 'NR == 1 { print $3 }')
  printf '%s\n' 3.5 "${version:-0}" | sort -VC
}

# unpack_etcd DIRECTORY SUITE: apt keeps its state in a scratch folder, so the system's is untouched.
unpack_etcd() (
  # shellcheck disable=SC2016  # apt expands it
  mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p)
  [ -n "$mirror" ] && scratch=$(mktemp -d) || exit 1
  trap 'rm -rf "$scratch"' EXIT
  cd "$scratch" && mkdir -p lists/partial archives/partial none && touch status || exit 1
  if [ "$(id -u)" -eq 0 ]; then chown _apt .; fi
  echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror $2 main" >sources.list
  cat >apt.conf <<END
#clear APT::Update::Post-Invoke;
#clear APT::Update::Post-Invoke-Success;
Dir::Etc::sourcelist "$PWD/sources.list";
Dir::Etc::sourceparts "$PWD/none";
Dir::Cache "$PWD";
Dir::State::lists "$PWD/lists";
Dir::State::status "$PWD/status";
Acquire::Languages "none";
END
  apt-get -qq -c apt.conf update && apt-get -qq -c apt.conf download etcd-server &&
    dpkg-deb -x etcd-server_*.deb package && mv package/usr/bin/etcd "$1/etcd"
)

# provide_peers DIRECTORY: puts the servers that the PATH lacks there, and the directory on the PATH.
provide_peers() {
  local directory
  mkdir -p "$1" && directory=$(realpath "$1") || return
  PATH=$directory:$PATH
  # Debian's redis-server is only another name of this program from redis-tools.
  have redis-server || ln -sf "$(command -v redis-check-rdb)" "$directory/redis-server" || return
  has_new_etcd || unpack_etcd "$directory" "${CAIRN_ETCD_SUITE:-trixie}"
  has_new_etcd && return
  echo "error: no etcd of 3.5 or newer could be unpacked from Debian; put one into $directory" >&2
  return 1
}

# provide_etcd_client DIRECTORY: builds etcd_client_load there, with Debian's sources of etcd's
# client. They fill over a hundred packages, so they too are only unpacked.
provide_etcd_client() (
  source=$PWD/benchmarks/peers/etcd_client_load.go directory=$(realpath "$1")
  if cmp -s "$source" "$directory/etcd_client_load.go"; then exit 0; fi
  { have go || install_packages golang-go; } && scratch=$(mktemp -d) || exit 1
  trap 'rm -rf "$scratch"' EXIT
  cd "$scratch" && cp "$source" main.go || exit 1
  if [ "$(id -u)" -eq 0 ]; then chown _apt .; fi
  apt-get -s install --no-install-recommends golang-etcd-server-dev |
    awk '$1 == "Inst" && $2 ~ /^golang-.*-dev$/ { print $2 }' | xargs -r apt-get -qq download || exit 1
  find . -maxdepth 1 -name '*.deb' -exec dpkg-deb -x {} packages \;
  export GO111MODULE=off GOPATH=$PWD/packages/usr/share/gocode:/usr/share/gocode
  # The client had another path before etcd 3.5.
  go list go.etcd.io/etcd/client/v3 >/dev/null 2>&1 || sed -i 's,client/v3,clientv3,' main.go
  go vet main.go && go build -o "$directory/etcd_client_load" main.go && cp "$source" "$directory"
)
