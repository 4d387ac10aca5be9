# shellcheck shell=bash
# The stages of tools/test --full that build Cairn with other toolchains. Each has a copy of the
# sources of its own under build/, and goes the way that a newcomer goes.

# copy_sources DIRECTORY: files keep their times, so a second run compiles only what has changed.
copy_sources() {
  mkdir -p "$1" &&
    git ls-files -z --cached --others --exclude-standard |
    tar -c --null --ignore-failed-read -T - | tar -x -C "$1"
}

# conda_packages DIRECTORY SPECIFICATIONS...
conda_packages() {
  local prefix=$1
  shift
  [ -d "$prefix/conda-meta" ] ||
    "$(conda_program)" create -y -p "$prefix" --override-channels -c conda-forge "$@"
}

# Newer compilers find new things to warn of. Only a deprecation is an error, since it will be one.
enter_newest() {
  unset CAIRN_WERROR
  export CXXFLAGS=-Werror=deprecated-declarations
  copy_sources build/newest && cd build/newest || return
}

# The quickstart and the unit tests with environment.yml, which takes the newest of everything.
# OpenSSL 4 has a directory of its own, because other packages of conda-forge still need OpenSSL 3.
newest_gcc() {
  conda_program >/dev/null || { skip "neither micromamba, mamba nor conda is on the PATH"; return; }
  enter_newest && conda_packages "$PWD/build/openssl" 'openssl>=4' || return
  export CAIRN_TOOLCHAIN=conda OPENSSL_ROOT_DIR=$PWD/build/openssl
  tools/quickstart --exit || return
  grep -E 'CXX compiler identification|Found OpenSSL' build/configure.log
  build/conda/bin/cmake --version
  readelf -d build/release/bin/kvd | grep 'libssl\.so\.[4-9]' && tools/test --stage unit --stage more-unit
}

# The programs with the newest clang, unoptimised, and enough tests to show that they run.
newest_clang() {
  conda_program >/dev/null || { skip "neither micromamba, mamba nor conda is on the PATH"; return; }
  enter_newest || return
  local prefix=$PWD/build/clang-toolchain
  conda_packages "$prefix" clangxx lld cmake ninja pkg-config libboost-devel leveldb capnproto \
    snappy xxhash openssl tomlplusplus || return
  export PATH=$prefix/bin:$PATH CMAKE_PREFIX_PATH=$prefix LDFLAGS=-fuse-ld=lld
  clang++ --version && cmake --preset clang -DCAIRN_TESTS=OFF -DCMAKE_CXX_FLAGS_DEBUG=-O0 \
    -DCMAKE_C_COMPILER=clang -DCMAKE_CXX_COMPILER=clang++ &&
    cmake --build build/clang -j "$(nproc)" -- -k 0 &&
    build/clang/bin/kvsim --seeds 1..5 --profile small &&
    build/clang/bin/kvbench --cluster 3 --workload mixed --keys 100 --clients 4 --duration 2s \
      --check linearizable --verify --slo linearizable,verified
}

# quickstart_in_debian VERSION CODENAME SETUP: runs the command SETUP and then the quickstart, in a
# minimal system that has only been given micromamba.
quickstart_in_debian() {
  local system=$PWD/build/debian-$1
  if [ "$(id -u)" -ne 0 ] || ! unshare --mount true; then
    skip "a system of its own needs root and a mount namespace"
    return
  fi
  have micromamba || { skip "micromamba is not on the PATH"; return; }
  if [ ! -e "$system/.complete" ]; then
    rm -rf "$system"
    unshare --mount debootstrap --variant=minbase "$2" "$system" && touch "$system/.complete" || return
  fi
  cp --parents /etc/{hosts,resolv.conf,ssl/certs/ca-certificates.crt} "$system" &&
    cp "$(command -v micromamba)" "$system/usr/local/bin" && copy_sources "$system/cairn" || return
  # shellcheck disable=SC2016
  unshare --mount sh -c 'mount -t proc proc "$1/proc" && mount --rbind /dev "$1/dev" &&
    exec chroot "$1" env -u CAIRN_WERROR -u TMPDIR PATH=/usr/local/bin:/usr/sbin:/usr/bin bash -c "$2"' \
    sh "$system" "cd /cairn && $3 && tools/quickstart --exit"
}

# Without a compiler, the quickstart takes environment.yml. With one, it takes Debian's libraries.
debian_12() { quickstart_in_debian 12 bookworm true; }
debian_13() { quickstart_in_debian 13 trixie '. tools/dev/compilers.sh && install_compilers'; }
