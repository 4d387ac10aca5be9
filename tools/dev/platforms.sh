# shellcheck shell=bash
# The stages of tools/test --full for other processors, C libraries and operating systems.

arm_root=$PWD/build/arm64-root
arm_includes="-isystem $arm_root/usr/include -isystem $arm_root/usr/include/aarch64-linux-gnu"
arm_packages=(
  libboost1.81-dev libboost-json1.81-dev libboost-json1.81.0 libboost-container1.81-dev
  libboost-container1.81.0 libleveldb-dev libleveldb1d libsnappy-dev libsnappy1v5 libcapnp-dev
  libcapnp-0.9.2 libxxhash-dev libssl-dev libssl3 zlib1g zlib1g-dev libtomlplusplus-dev
  libnghttp2-dev libnghttp2-14 libprotozero-dev libgtest-dev libgmock-dev
)

# unpack_for_arm DIRECTORY CODENAME PACKAGES...: unpacks those packages of Debian for arm64. apt gets
# lists of its own, so that the system stays as it is.
unpack_for_arm() (
  [ ! -e "$1/.complete" ] || exit 0
  mkdir -p "$1"/{apt/lists/partial,usr/bin} && cd "$1/apt" || exit 1
  # shellcheck disable=SC2016  # apt expands it.
  mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p)
  echo "deb [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] $mirror $2 main" >sources.list
  apt=(apt-get -qq -o APT::Architecture=arm64 -o APT::Architectures=arm64 -o Dir::Cache="$PWD"
    -o Dir::State="$PWD" -o Dir::State::status=/dev/null -o APT::Sandbox::User=root
    -o Dir::Etc::SourceList="$PWD/sources.list" -o Dir::Etc::SourceParts=/nonexistent)
  "${apt[@]}" update && "${apt[@]}" download "${@:3}" || exit 1
  for package in *.deb; do dpkg-deb -x "$package" .. || exit 1; done
  rm ./*.deb && touch ../.complete
)

unpack_arm_packages() {
  unpack_for_arm "$arm_root" bookworm "${arm_packages[@]}" &&
    ln -sf /usr/bin/capnp* "$arm_root/usr/bin"  # It runs on this machine.
}

# configure_for_arm TREE SYSTEM CMAKE-ARGUMENTS...
configure_for_arm() {
  local tree=$1 system=$2
  shift 2
  cmake --preset release -B "build/$tree" -DCMAKE_SYSTEM_NAME="$system" \
    -DCMAKE_SYSTEM_PROCESSOR=aarch64 -DCMAKE_LIBRARY_ARCHITECTURE=aarch64-linux-gnu \
    -DCMAKE_FIND_ROOT_PATH="$arm_root" -DCMAKE_PREFIX_PATH=/usr -DCAIRN_ACCELERATE=OFF \
    -DCMAKE_FIND_ROOT_PATH_MODE_{INCLUDE,LIBRARY,PACKAGE}=ONLY \
    -DCMAKE_FIND_ROOT_PATH_MODE_PROGRAM=NEVER \
    -DCMAKE_CXX_FLAGS="$arm_includes" "$@"
}

# tests_of TREE CTEST-ARGUMENTS..., programs_of TREE: their names, sorted, one a line.
tests_of() { ctest --test-dir "build/$1" -N "${@:2}" | sed -n 's/^ *Test *#[0-9]*: //p' | sort; }
programs_of() { ninja -C "build/$1" -t targets all | sed -n 's|^bin/\([a-z_0-9]*\):.*|\1|p' | sort; }

# beside_this_build DIRECTORY TESTS...: the programs there with those of the release build.
beside_this_build() {
  CAIRN_OTHER_BIN=$PWD/$1 CAIRN_PATIENCE=4 PYTHONPATH=tests/process \
    python3 -B tests/process/releases/other_build_test.py "${@:2}"
}

aarch64() {
  local libraries=$arm_root/usr/lib/aarch64-linux-gnu:$arm_root/lib/aarch64-linux-gnu program tests
  local gcc=$PWD/build/arm-gcc target=aarch64-conda-linux-gnu
  conda_program >/dev/null || { skip "neither micromamba, mamba nor conda is on the PATH"; return; }
  conda_packages "$gcc" 'gxx_impl_linux-aarch64>=15' 'sysroot_linux-aarch64>=2.36' || return
  libraries+=:$(dirname "$("$gcc/bin/$target-g++" -print-file-name=libstdc++.so.6)")
  # Under QEMU with large pages, the loader of the compiler's glibc crashes. Debian 12's is too old.
  unpack_for_arm "$PWD/build/arm64-libc" trixie libc6 || return
  local qemu=(qemu-aarch64-static -L "$PWD/build/arm64-libc/usr" -E "LD_LIBRARY_PATH=$libraries")
  unpack_arm_packages && configure_for_arm aarch64 Linux -DCAIRN_TESTS=ON \
    -DCMAKE_C_COMPILER="$gcc/bin/$target-gcc" -DCMAKE_CXX_COMPILER="$gcc/bin/$target-g++" \
    -DCMAKE_EXE_LINKER_FLAGS="-Wl,-rpath-link,$libraries" \
    -DCMAKE_CROSSCOMPILING_EMULATOR="$(IFS=';' && echo "${qemu[*]}")" || return
  # The test of a process's memory would count the emulator's too.
  mapfile -t tests < <(comm -12 <(programs_of aarch64) \
    <(tests_of aarch64 -LE "${other_labels:?}|simulated" -E kv_store_memory_test))
  compile aarch64 kvd kvctl kvsim "${tests[@]}" && mkdir -p build/aarch64/emulated || return
  for program in kvd kvctl kvsim; do
    printf '#!/usr/bin/env bash\nexec %s "$@"\n' \
      "$(printf '%q ' "${qemu[@]}" "$PWD/build/aarch64/bin/$program")" |
      install /dev/stdin "build/aarch64/emulated/$program" || return
  done
  CAIRN_SEEDS_PERCENT=10 run_tests aarch64 -R "^($(IFS='|' && echo "${tests[*]}"))\$" &&
    QEMU_PAGESIZE=16384 "${qemu[@]}" build/aarch64/bin/wal_test --gtest_filter='*FileSystem*' &&
    QEMU_PAGESIZE=65536 "${qemu[@]}" build/aarch64/bin/wal_test --gtest_filter='*FileSystem*' &&
    python3 -B tests/sim/same_hash.py build/release/bin/kvsim build/aarch64/emulated/kvsim &&
    QEMU_PAGESIZE=65536 beside_this_build build/aarch64/emulated Mixed
}

# Simulated clusters are left out, since they never reach the system.
portable() {
  local programs
  cmake --preset release -B build/portable -DCAIRN_TESTS=ON -DCAIRN_PORTABLE=ON || return
  mapfile -t programs < <(comm -23 <(programs_of portable) <(tests_of portable -L simulated) |
    grep -v '_bench$')
  compile portable "${programs[@]}" cairn_manuals &&
    run_tests portable -LE "$other_labels|simulated" &&
    run_tests portable -L embed &&
    run_tests portable -R '^process_(crash|hostile|manners|tls)$' &&
    beside_this_build build/portable/bin Mixed Portable
}

# compile_with_zig TARGET SYSTEM CMAKE-ARGUMENTS...: makes every object of the installed libraries
# and of kvd. Nothing is linked, because there are only the headers of what they depend on.
compile_with_zig() {
  local tree=build/$1 language objects
  mkdir -p "$tree" || return
  for language in cc c++; do
    printf '#!/usr/bin/env bash\nZIG_GLOBAL_CACHE_DIR=%q exec %q %s -target %s -c "$@"\n' \
      "$PWD/$tree/zig-cache" "$PWD/build/zig/bin/zig" "$language" "$1" |
      install /dev/stdin "$tree/$language" || return
  done
  PKG_CONFIG_PATH=$PWD/build/zig/lib/pkgconfig configure_for_arm "$@" \
    -DCMAKE_C_COMPILER="$PWD/$tree/cc" -DCMAKE_CXX_COMPILER="$PWD/$tree/c++" \
    -DCMAKE_TRY_COMPILE_TARGET_TYPE=STATIC_LIBRARY -DCMAKE_INSTALL_NAME_TOOL=false \
    -DCMAKE_BUILD_TYPE=Debug -DCMAKE_CXX_FLAGS_DEBUG='-O0 -g0 -fno-sanitize=undefined' \
    -DCMAKE_CXX_FLAGS="-isystem $PWD/build/zig/include $arm_includes" \
    -DCapnProto_DIR="$PWD/build/zig/lib/cmake/CapnProto" -DCAIRN_PRECOMPILE=OFF -DCAIRN_TESTS=OFF || return
  mapfile -t objects < <(ninja -C "$tree" -t inputs kvd cairn_sim | grep '\.o$')
  [ "${#objects[@]}" -gt 0 ] && compile "$1" "${objects[@]}"
}

# Debian 12's Cap'n Proto is too old for zig's clang.
cross_compile() {
  conda_program >/dev/null || { skip "neither micromamba, mamba nor conda is on the PATH"; return; }
  unpack_arm_packages && conda_packages "$PWD/build/zig" 'zig>=0.15' capnproto &&
    compile_with_zig aarch64-macos Darwin -DCAIRN_PORTABLE=ON &&
    compile_with_zig aarch64-linux-musl Linux
}

# Unpacks the zip of a release, builds tests/windows/app against its libraries, and runs that.
run_windows_example() (
  local app=$PWD/build/windows/app zip
  rm -rf "$app" && mkdir "$app" && zip=$(pack_for_windows "$app") || exit 1
  (cd "$app" && cmake -E tar xf "$zip") &&
    cmake -S tests/windows/app -B "$app" -G Ninja --toolchain "${windows_top:?}/toolchain.cmake" \
      -DCMAKE_FIND_ROOT_PATH="${zip%.zip}" && cmake --build "$app" -j "${jobs:?}" &&
    cd "$app" && wine "${zip%.zip}/bin/kvd.exe" --version && cp "${zip%.zip}"/bin/*.dll . &&
    [ "$(wine app.exe)" = $'hello\r' ]
)

windows() {
  local script status=0
  conda_program >/dev/null || { skip "neither micromamba, mamba nor conda is on the PATH"; return; }
  tools/windows --tests || return
  # Without these two libraries, Wine does not offer to download .NET and a browser.
  export WINEPREFIX=$PWD/build/wine WINEDEBUG=-all WINEDLLOVERRIDES='mscoree=;mshtml=' DISPLAY=''
  export LC_ALL=C.UTF-8  # Wine reads arguments and names files by the locale.
  umask 022  # With this, Wine shows which files are private.
  trap 'wineserver --kill' EXIT
  # Wine's services start with the first program, and keep its output open. That must not be a
  # test, whose reader would wait for them. Nor may TMPDIR change, since it names the server.
  mkdir -p "$WINEPREFIX" && wineserver --persistent && wine cmd /c exit || return
  ctest --test-dir build/windows -j "$jobs" --output-on-failure --no-tests=error || status=1
  run_windows_example || status=1
  for script in tests/windows/*_test.py; do
    CAIRN_PATIENCE=2 PYTHONPATH=tests/process python3 -B -W ignore::ResourceWarning "$script" -v || status=1
  done
  return "$status"
}
