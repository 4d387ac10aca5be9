# The system packages that building and testing need, and how to install those that are missing.
# Packages go by their Debian names. docs/building.md says what each one is for.

build_packages=(
  g++ cmake ninja-build make pkg-config libboost-dev libboost-json-dev
  libleveldb-dev libcapnp-dev capnproto libxxhash-dev libssl-dev openssl libtomlplusplus-dev
  libsnappy-dev curl dpkg-dev file
)
# These make the build or kvd faster. A system that lacks one does without it.
optional_packages=(ccache mold libjemalloc-dev)
# The programs speak etcd's API only with these.
etcd_packages=(libnghttp2-dev libprotozero-dev)
test_packages=(libgtest-dev libgmock-dev python3 python3-jsonschema)
# PACKAGE:PROGRAM. Installing these packages would start servers, so they are only unpacked.
test_servers=(nginx:usr/sbin/nginx haproxy:usr/sbin/haproxy caddy:usr/bin/caddy prometheus:usr/bin/promtool)

# What dnf and pacman call the packages above; "-" if they need none.
other_package_names='
g++                  gcc-c++              gcc
cmake                cmake                cmake
ninja-build          ninja-build          ninja
make                 make                 make
pkg-config           pkgconf-pkg-config   pkgconf
libboost-dev         boost-devel          boost
libboost-json-dev    -                    -
libleveldb-dev       leveldb-devel        leveldb
libsnappy-dev        snappy-devel         snappy
libcapnp-dev         capnproto-devel      -
capnproto            capnproto            capnproto
libxxhash-dev        xxhash-devel         xxhash
libssl-dev           openssl-devel        -
openssl              openssl              openssl
libtomlplusplus-dev  tomlplusplus-devel   tomlplusplus
curl                 curl                 curl
dpkg-dev             -                    -
file                 -                    -
ccache               ccache               ccache
mold                 mold                 mold
libjemalloc-dev      jemalloc-devel       jemalloc
libnghttp2-dev       libnghttp2-devel     libnghttp2
libprotozero-dev     protozero-devel      protozero
libgtest-dev         gtest-devel          gtest
libgmock-dev         gmock-devel          -
python3              python3              python
python3-jsonschema   python3-jsonschema   python-jsonschema
'

have() { command -v "$1" >/dev/null 2>&1; }

# Why the last install_packages failed, as a part of a sentence.
packages_problem=''
cannot_install() {
  packages_problem=$1
  return 1
}

as_root() {
  if [ "$(id -u)" -eq 0 ]; then "$@"; else sudo "$@"; fi
}

# may_install NAMES...
may_install() {
  [ "$(id -u)" -eq 0 ] || have sudo ||
    cannot_install "you are not root and have no sudo (an administrator could install: $*)"
}

installed_by_apt() {
  dpkg-query -W -f='${Status}' "$1" 2>/dev/null | grep -q 'ok installed'
}

# The version that apt would install.
apt_candidate() {
  LC_ALL=C apt-cache policy "$1" 2>/dev/null | awk '$1 == "Candidate:" && $2 != "(none)" { print $2; exit }'
}

# Only one version of Boost's headers can be installed at a time.
installed_boost() {
  dpkg-query -W -f='${db:Status-Abbrev} ${Package}\n' 'libboost1.*-dev' 2>/dev/null |
    sed -n 's/^ii *libboost\(1\.[0-9]*\)-dev$/\1/p' | head -n 1
}

is_new_boost() { [[ $1 =~ ^1\.([0-9]+)$ ]] && [ "${BASH_REMATCH[1]}" -ge 81 ]; }

# The installed Boost, else the distribution's default if that is new enough, else its newest.
choose_boost() {
  local version
  version=$(installed_boost)
  if [ -z "$version" ]; then
    version=$(apt_candidate libboost-dev | cut -d . -f 1,2)
    is_new_boost "$version" ||
      version=$(apt-cache pkgnames libboost1. | sed -n 's/^libboost\(1\.[0-9]*\)-dev$/\1/p' |
        sort -V | tail -n 1)
  fi
  printf '%s\n' "$version"
}

# missing_for_apt NAMES...: those that are not installed, one a line, with Boost's version in its names.
missing_for_apt() {
  local package boost
  boost=$(choose_boost)
  for package in "$@"; do
    if [[ $package == libboost*-dev ]]; then package=${package%-dev}$boost-dev; fi
    installed_by_apt "$package" || printf '%s\n' "$package"
  done
}

# has_new_enough PACKAGE VERSION INSTALLED: whether that version is installed, or else apt has it.
has_new_enough() {
  local newest
  newest=$({ echo "$3" && apt_candidate "$1" | sed 's/^[0-9]*://; s/-.*//'; } | sort -V | tail -n 1)
  printf '%s\n' "$2" "${newest:-0}" | sort -VC ||
    cannot_install "this system's $1 is ${newest:-missing}, and Cairn needs $2"
}

# apt_is_new_enough: whether it can complete the compiler, CMake and Boost that Cairn needs.
apt_is_new_enough() {
  local version
  has_new_enough g++ 16 "$("${CXX:-c++}" -dumpversion 2>/dev/null)" || return
  has_new_enough cmake 4.4 "$(cmake --version 2>/dev/null | sed -n 's/^cmake version //p')" || return
  version=$(choose_boost)
  is_new_boost "$version" || cannot_install "this system's Boost is ${version:-missing}, and Cairn needs 1.81"
}

install_by_apt() {
  local missing boost builds=false apt=(as_root env DEBIAN_FRONTEND=noninteractive apt-get -q)
  if [[ " $* " == *" libboost-dev "* ]]; then builds=true; fi
  boost=$(installed_boost)
  if $builds && [ -n "$boost" ] && ! is_new_boost "$boost"; then
    cannot_install "Boost $boost is installed, and Cairn's 1.81 or newer cannot be installed beside it"
    return
  fi
  mapfile -t missing < <(missing_for_apt "$@")
  if [ "${#missing[@]}" -eq 0 ]; then return 0; fi
  may_install "${missing[@]}" || return
  "${apt[@]}" update || cannot_install "apt-get update failed" || return
  if $builds; then apt_is_new_enough || return; fi
  mapfile -t missing < <(missing_for_apt "$@")
  echo "installing: ${missing[*]}"
  "${apt[@]}" install -y --no-remove --no-install-recommends "${missing[@]}" ||
    cannot_install "apt-get could not install ${missing[*]}"
}

# install_by_other dnf|pacman NAMES...
install_by_other() {
  local manager=$1 package name missing=()
  local column=2 installed=(rpm -q --whatprovides) install=(dnf install -y)
  if [ "$manager" = pacman ]; then
    column=3 installed=(pacman -T) install=(pacman -S --needed --noconfirm)
  fi
  shift
  for package in "$@"; do
    name=$(awk -v p="$package" -v c="$column" '$1 == p { print $c }' <<<"$other_package_names")
    [ -n "$name" ] || cannot_install "these scripts know $package only for apt" || return
    if [ "$name" != - ] && ! "${installed[@]}" "$name" >/dev/null 2>&1; then missing+=("$name"); fi
  done
  if [ "${#missing[@]}" -eq 0 ]; then return 0; fi
  may_install "${missing[@]}" || return
  echo "installing: ${missing[*]}"
  as_root "${install[@]}" "${missing[@]}" || cannot_install "$manager could not install ${missing[*]}"
}

# try_packages NAMES...: installs those that are missing and removes nothing, or sets packages_problem.
try_packages() {
  if have apt-get && have dpkg-query; then
    install_by_apt "$@"
  elif have dnf; then
    install_by_other dnf "$@"
  elif have pacman; then
    install_by_other pacman "$@"
  else
    cannot_install "this system has neither apt, dnf nor pacman"
  fi
}

# install_packages NAMES...: the same, and says why it failed.
install_packages() {
  try_packages "$@" && return
  echo "error: $packages_problem" >&2
  return 1
}

# Debian's Node.js is too old, so none is installed.
require_node() {
  local version
  version=$(node --version 2>/dev/null)
  if printf 'v26\n%s\n' "$version" | sort -VC; then return; fi
  echo "error: this needs Node.js 26 with npm on the PATH, and found ${version:-none}" >&2
  return 1
}

install_optional_packages() {
  local package
  try_packages "${optional_packages[@]}" && return
  for package in "${optional_packages[@]}"; do
    try_packages "$package" || echo "going on without $package"
  done
}

# unpack_servers DIRECTORY: puts those programs of test_servers there that are not there yet.
unpack_servers() (
  set -o pipefail
  mkdir -p "$1" && cd "$1" || exit 1
  for server in "${test_servers[@]}"; do
    package=${server%%:*} program=${server##*/}
    if [ -x "$program" ]; then continue; fi
    if ! apt-get -qq download "$package" && ! { apt-get -qq update && apt-get -qq download "$package"; }; then
      echo "error: $package could not be downloaded; run apt-get update as root, then try again" >&2
      exit 1
    fi
    dpkg-deb --fsys-tarfile "$package"_*.deb | tar -xO "./${server#*:}" >"$program" &&
      chmod +x "$program" && rm "$package"_*.deb || exit 1
  done
)
