# shellcheck shell=bash
# Provides the other stores for tools/bench-peers. None is installed, so no service starts.

has_new_etcd() {
  local version
  version=$(etcd --version 2>/dev/null | awk 'NR == 1 { print $3 }')
  printf '%s\n' 3.5 "${version:-0}" | sort -VC
}

# with_suite SUITE COMMAND...: runs the command in a scratch folder, where `-c apt.conf` gives apt
# that suite of Debian and a state of its own. So the system's is untouched.
with_suite() (
  # shellcheck disable=SC2016  # apt expands it
  mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p)
  [ -n "$mirror" ] && scratch=$(mktemp -d) || exit 1
  trap 'rm -rf "$scratch"' EXIT
  cd "$scratch" && mkdir -p lists/partial archives/partial none && touch status || exit 1
  if [ "$(id -u)" -eq 0 ]; then chown _apt .; fi
  keyring=/usr/share/keyrings/debian-archive-keyring.gpg
  echo "deb [signed-by=$keyring] $mirror $1 main" >sources.list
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
  apt-get -qq -c apt.conf update && "${@:2}"
)

# unpack PACKAGES...: under with_suite, leaves their files in the folder `unpacked`.
unpack() {
  local package
  apt-get -qq -c apt.conf download "$@" || return
  for package in ./*.deb; do dpkg-deb -x "$package" unpacked || return; done
}

# unpack_etcd DIRECTORY
unpack_etcd() { unpack etcd-server && mv unpacked/usr/bin/etcd "$1/etcd"; }

# provide_servers DIRECTORY: puts etcd and Redis there, unless the PATH has them. Here and below,
# the directory is absolute and on the PATH.
provide_servers() {
  local directory=$1
  # Debian's redis-server is only another name of this program from redis-tools.
  have redis-server || ln -sf "$(command -v redis-check-rdb)" "$directory/redis-server" || return
  has_new_etcd || with_suite "${CAIRN_ETCD_SUITE:-trixie}" unpack_etcd "$directory"
  has_new_etcd && return
  echo "error: no etcd of 3.5 or newer could be unpacked from Debian; put one into $directory" >&2
  return 1
}

# provide_etcd_client DIRECTORY: builds etcd_client_load there, with Debian's sources of etcd's
# client. They fill over a hundred packages, so they too are only unpacked.
provide_etcd_client() (
  source=$PWD/benchmarks/peers/etcd_client_load.go directory=$1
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

# upstream_version PACKAGE: of one that unpack has downloaded.
upstream_version() { dpkg-deb -f "$1"_*.deb Version | sed 's/^[0-9]*://; s/[-+~].*//'; }

# unpack_raft_libraries ROOT: dqlite with the C and C++ libraries that it was built for, and Go with
# the sources of hashicorp/raft and goleveldb.
unpack_raft_libraries() {
  local go
  go=$(apt-cache -c apt.conf depends golang-go | grep -om1 'golang-[0-9][0-9.]*')
  unpack lib{dqlite-dev,dqlite0,sqlite3-{0,dev},uv1t64,lz4-1,xxhash0,c6,stdc++6,gcc-s1} \
    "$go"-{go,src} golang-golang-x-sys-dev \
    golang-github-hashicorp-{raft,go-hclog,go-msgpack,go-immutable-radix,golang-lru}-dev \
    golang-github-{armon-go-metrics,fatih-color,mattn-go-{isatty,colorable}}-dev \
    golang-github-{syndtr-goleveldb,golang-snappy}-dev || return
  rm -rf "$1" && mv unpacked "$1" || return
  echo "hashicorp/raft $(upstream_version golang-github-hashicorp-raft-dev) with" \
    "Go $(upstream_version "$go-go"), dqlite $(upstream_version libdqlite0)" >"$1/versions"
}

# build_dqlite_node ROOT PROGRAM: the program runs on the unpacked libraries, with their loader.
build_dqlite_node() {
  local libraries
  libraries=$1/usr/lib/$(uname -m)-linux-gnu
  "${CXX:-c++}" -std=c++23 -O2 -Wall -Wextra -Wno-missing-field-initializers -I. \
    -isystem "$1/usr/include" benchmarks/replicated/{dqlite_node,driver}.cc -o "$2" \
    "$libraries/libdqlite.so" -Wl,--unresolved-symbols=ignore-in-shared-libs,--disable-new-dtags \
    -Wl,-rpath,"$libraries",--dynamic-linker,"$(echo "$libraries"/ld-linux*)"
}

# build_hashicorp_node ROOT PROGRAM
build_hashicorp_node() {
  local source=benchmarks/replicated/hashicorp_node.go go_root go
  go_root=$(echo "$1"/usr/lib/go-*)
  go=(env GOROOT="$go_root" GOPATH="$1/usr/share/gocode" GOCACHE="$1/go-cache" GO111MODULE=off
    CGO_ENABLED=0 "$go_root/bin/go")
  "${go[@]}" vet "$source" && "${go[@]}" build -o "$2" "$source"
}

# provide_replicated_stores DIRECTORY: builds the nodes of dqlite and hashicorp/raft there, from
# their newest releases in Debian. The folder `sid` keeps those until it is deleted.
provide_replicated_stores() {
  local root=$1/sid store program
  if [ ! -e "$root/versions" ] && ! with_suite sid unpack_raft_libraries "$root"; then
    echo "error: dqlite and hashicorp/raft could not be unpacked from Debian's suite sid" >&2
    return 1
  fi
  for store in dqlite hashicorp; do
    program=$1/replicated_$store
    if [ -e "$program" ] && [ -z "$(find "$root/versions" benchmarks/replicated/driver.* \
      benchmarks/replicated/"$store"_node.* -newer "$program")" ]; then continue; fi
    "build_${store}_node" "$root" "$program" || return
  done
}
