# shellcheck shell=bash
# Makes a cross toolchain for 64-bit Windows in build/windows-toolchain, from Debian 12 and
# conda-forge. It is sourced in the root of the tree, after tools/dev/toolchain.sh.
# The compiler is zig's clang with libc++. Debian's MinGW gcc is not used, because it is reported to
# free thread_local objects before their destructors run.

windows_top=$PWD/build/windows-toolchain
windows_root=$windows_top/root  # the headers and libraries that Cairn depends on
windows_packages=(
  cmake ninja-build dpkg-dev debian-archive-keyring libboost-dev libxxhash-dev libtomlplusplus-dev
  libprotozero-dev
)

windows_conda_create() {
  "$(conda_program)" create -y --override-channels -c conda-forge "$@"
}

# Cap'n Proto's generator must have the version of the source that Debian 13 has.
windows_conda() {
  rm -rf conda conda-windows
  windows_conda_create -p "$PWD/conda" zig=0.15 capnproto=1.1.0
  # OpenSSL has a C interface, so it does not matter that MSVC has built it.
  CONDA_SUBDIR=win-64 windows_conda_create -p "$PWD/conda-windows" --no-deps openssl=3
}

# conda leaves a package's licence in its cache, which its user may empty later.
windows_licences() {
  local package cached
  mkdir -p licences
  for package in conda/conda-meta/zig conda-windows/conda-meta/openssl; do
    cached=$(sed -n 's/.*"extracted_package_dir": "\(.*\)".*/\1/p' "$package"-*.json)
    find "$cached/info/licenses" -type f -exec cat {} + >"licences/${package##*/}"
  done
}

# apt gets lists of its own, so that the system stays as it is. Debian 12's source of Cap'n Proto
# lacks a header for Windows.
windows_sources() {
  local mirror archive
  mkdir -p apt/lists/partial sources
  # shellcheck disable=SC2016  # apt expands it.
  mirror=$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p)
  printf 'deb-src [signed-by=/usr/share/keyrings/debian-archive-keyring.gpg] %s %s main\n' \
    "$mirror" bookworm "$mirror" trixie >apt/sources.list
  local apt=(apt-get -qq -o Dir::Cache="$PWD/apt" -o Dir::State="$PWD/apt"
    -o Dir::State::status=/dev/null -o APT::Sandbox::User=root
    -o Dir::Etc::SourceList="$PWD/apt/sources.list" -o Dir::Etc::SourceParts=/nonexistent)
  "${apt[@]}" update
  cd sources || return
  "${apt[@]}" source --download-only {leveldb,snappy,nghttp2}/bookworm capnproto/trixie
  for archive in *.orig.tar.gz; do tar -xf "$archive"; done
}

# zig builds its runtime again, for three minutes, whenever the folder or the options of a link
# differ. So every link runs in one folder with the same options.
windows_compilers() {
  local tool
  mkdir -p bin
  for tool in cc c++; do
    { printf '#!/usr/bin/env bash\ntop=%q tool=%s\n' "$PWD" "$tool" && cat <<'END'; } |
export ZIG_GLOBAL_CACHE_DIR=$top/zig-cache ZIG_LOCAL_CACHE_DIR=$top/zig-cache
flags=(-target x86_64-windows-gnu -fno-sanitize=undefined -g0)
case " $* " in *" -c "* | *" -E "*) exec "$top/conda/bin/zig" $tool "${flags[@]}" "$@" ;; esac
out=$PWD/a.exe
while [ $# -gt 0 ]; do
  case $1 in
    -o) shift && out=$(realpath -m "$1") ;;
    -Wl,--out-implib* | -O*) ;;
    *) if [ -e "$1" ]; then flags+=("$(realpath "$1")"); else flags+=("$1"); fi ;;
  esac
  shift
done
cd "$top" && exec conda/bin/zig c++ "${flags[@]}" -Lroot/lib -o "$out" -O1
END
      install /dev/stdin "bin/$tool"
  done
  for tool in ar ranlib; do
    printf '#!/usr/bin/env bash\nexec %q %s "$@"\n' "$PWD/conda/bin/zig" "$tool" |
      install /dev/stdin "bin/$tool"
  done
  mkdir -p root/{include,lib}
  printf '#include <iostream>\nint main() { std::cout << "hello"; }\n' >runtime.cc
  bin/c++ runtime.cc -o runtime.exe
}

windows_cmake_file() {
  cat >toolchain.cmake <<'END'
set(CMAKE_SYSTEM_NAME Windows)
set(CMAKE_SYSTEM_PROCESSOR x86_64)
set(CMAKE_C_COMPILER ${CMAKE_CURRENT_LIST_DIR}/bin/cc)
set(CMAKE_CXX_COMPILER ${CMAKE_CURRENT_LIST_DIR}/bin/c++)
set(CMAKE_AR ${CMAKE_CURRENT_LIST_DIR}/bin/ar CACHE FILEPATH "")
set(CMAKE_RANLIB ${CMAKE_CURRENT_LIST_DIR}/bin/ranlib CACHE FILEPATH "")
set(CMAKE_CROSSCOMPILING_EMULATOR wine)
set(CMAKE_RC_COMPILER /bin/false)
set(CMAKE_CXX_SCAN_FOR_MODULES OFF)  # zig has no clang-scan-deps.
set(CMAKE_TRY_COMPILE_TARGET_TYPE STATIC_LIBRARY)
set(CMAKE_CXX_FLAGS_INIT -DNGHTTP2_STATICLIB)
list(APPEND CMAKE_FIND_ROOT_PATH ${CMAKE_CURRENT_LIST_DIR}/root)
set(CMAKE_PREFIX_PATH /)
set(CMAKE_FIND_ROOT_PATH_MODE_PROGRAM NEVER)
foreach(kind INCLUDE LIBRARY PACKAGE)
  set(CMAKE_FIND_ROOT_PATH_MODE_${kind} ONLY)
endforeach()
set(CAPNP_EXECUTABLE ${CMAKE_CURRENT_LIST_DIR}/conda/bin/capnp CACHE FILEPATH "")
set(CAPNPC_CXX_EXECUTABLE ${CMAKE_CURRENT_LIST_DIR}/conda/bin/capnpc-c++ CACHE FILEPATH "")
set(CAPNP_INCLUDE_DIRECTORY ${CMAKE_CURRENT_LIST_DIR}/conda/include CACHE PATH "")
END
}

# The headers of these libraries are the same for every system.
windows_headers() {
  local name
  ln -sfn /usr/include/{boost,xxhash.h,toml++,protozero} "$PWD/conda-windows/Library/include/openssl" \
    root/include
  for name in ssl crypto; do cp "conda-windows/Library/lib/lib$name.lib" "root/lib/lib$name.a"; done
}

windows_boost() {
  local version config=root/lib/cmake/Boost/BoostConfig
  version=$(installed_boost).0
  echo '#include <boost/json/src.hpp>' >json.cc
  bin/c++ -std=c++20 -O1 -w -DBOOST_ALL_NO_LIB -isystem root/include -c json.cc -o json.obj
  bin/ar rcs root/lib/libboost_json.a json.obj
  mkdir -p "${config%/*}"
  cat >"$config.cmake" <<'END'
if(NOT TARGET Boost::headers)
  cmake_path(SET boost_root NORMALIZE ${CMAKE_CURRENT_LIST_DIR}/../../..)
  add_library(Boost::headers INTERFACE IMPORTED)
  set_target_properties(Boost::headers PROPERTIES INTERFACE_INCLUDE_DIRECTORIES ${boost_root}include)
  add_library(Boost::json STATIC IMPORTED)
  set_target_properties(Boost::json PROPERTIES IMPORTED_LOCATION ${boost_root}lib/libboost_json.a)
endif()
END
  cat >boost_version.cmake <<END
include(CMakePackageConfigHelpers)
write_basic_package_version_file(${config}Version.cmake VERSION $version
                                 COMPATIBILITY AnyNewerVersion ARCH_INDEPENDENT)
END
  cmake -P boost_version.cmake
}

# windows_library NAME SOURCE CMAKE-ARGUMENTS...
# Debian's sources ask for the behaviour of a CMake older than 3.5, which CMake 4 refuses.
windows_library() {
  cmake -S "$2" -B "build/$1" -G Ninja --toolchain "$PWD/toolchain.cmake" --install-prefix "$windows_root" \
    -DCMAKE_BUILD_TYPE=Release -DCMAKE_{C,CXX}_FLAGS_RELEASE='-O2 -DNDEBUG -w' \
    -DCMAKE_INSTALL_LIBDIR=lib -DBUILD_SHARED_LIBS=OFF -DBUILD_TESTING=OFF \
    -DCMAKE_POLICY_VERSION_MINIMUM=3.5 "${@:3}"
  cmake --build "build/$1" --target install
}

windows_snappy() { windows_library snappy sources/snappy-*/ -DSNAPPY_BUILD_{TESTS,BENCHMARKS}=OFF; }

# With HAVE_CLANG_THREAD_SAFETY, its package would pass -Werror on to Cairn.
windows_leveldb() {
  windows_library leveldb sources/leveldb-*/ -DLEVELDB_BUILD_{TESTS,BENCHMARKS}=OFF -DHAVE_SNAPPY=1 \
    -DHAVE_{CRC32C,TCMALLOC,CLANG_THREAD_SAFETY}=0 -DCMAKE_CXX_FLAGS="-isystem $windows_root/include"
}

windows_capnproto() {
  windows_library capnproto sources/capnproto-*/ -DCAPNP_LITE=ON -DEXTERNAL_CAPNP=ON \
    -DWITH_{OPENSSL,ZLIB,FIBERS}=OFF
  # Its lite build leaves out a source that it needs on Windows.
  bin/c++ -std=c++17 -O2 -w -I sources/capnproto-*/src -x c++ -c sources/capnproto-*/src/kj/time.c++ \
    -o time.obj
  bin/ar rs root/lib/libkj.a time.obj
}

windows_nghttp2() {
  windows_library nghttp2 sources/nghttp2-*/ -DENABLE_{LIB_ONLY,STATIC_LIB}=ON -DENABLE_{SHARED_LIB,DOC}=OFF
}

windows_googletest() {
  windows_library googletest /usr/src/googletest -DCMAKE_CXX_FLAGS_RELEASE='-O0 -w'
}

# windows_step NAME: runs windows_NAME in the toolchain's folder, unless it has run in its present form.
windows_step() {
  local recipe done=$windows_top/$1.done log=$windows_top/$1.log
  recipe=$(declare -f "windows_$1")
  if [ "$recipe" = "$(cat "$done" 2>/dev/null)" ]; then return; fi
  echo "toolchain for Windows: $1"
  mkdir -p "$windows_top"
  # A new shell stops at the first error even if this function is called in a condition.
  if ! windows_root=$windows_root bash -euo pipefail -c "$(declare -f); cd \"\$0\"; windows_$1" \
    "$windows_top" >"$log" 2>&1; then
    tail -n 20 "$log" >&2
    echo "error: the step $1 has failed; its whole output is in $log" >&2
    return 1
  fi
  printf '%s\n' "$recipe" >"$done"
}

provide_windows_toolchain() {
  local step
  if ! have apt-get || ! conda_program >/dev/null; then
    echo "error: the build for Windows needs Debian 12, and micromamba, mamba or conda on the PATH" >&2
    return 1
  fi
  install_packages "${windows_packages[@]}" || return
  for step in conda licences sources compilers cmake_file headers boost snappy leveldb capnproto nghttp2; do
    windows_step "$step" || return
  done
}

# copy_windows_notices DIR: the licence and the version of each library that the programs contain.
copy_windows_notices() {
  local package zig=$windows_top/conda/lib/zig
  local debian=("libboost$(installed_boost)-dev" lib{xxhash,tomlplusplus,protozero}-dev)
  mkdir "$1" && cp /usr/share/common-licenses/Apache-2.0 "$1" && cp "$windows_top"/licences/* "$1" &&
    cp "$zig/libc/mingw/COPYING" "$1/mingw-w64" || return
  for package in "${debian[@]}"; do
    cp "/usr/share/doc/$package/copyright" "$1/${package%-dev}" || return
  done
  for package in leveldb snappy nghttp2 capnproto; do
    tar -xOf "$windows_top/sources/$package"_*.debian.tar.xz debian/copyright >"$1/$package" || return
  done
  for package in libcxx libcxxabi libunwind; do
    cp "$zig/$package/LICENSE.TXT" "$1/$package" || return
  done
  {
    dpkg-query -W -f='${source:Package} ${source:Version}\n' "${debian[@]}"
    basename -s .dsc "$windows_top"/sources/*.dsc | tr _ ' '
    basename -s .json "$windows_top"/{conda/conda-meta/zig,conda-windows/conda-meta/openssl}-*.json |
      cut -d - -f 1,2 | tr - ' '
  } >"$1/VERSIONS"
}

# pack_for_windows DIR: writes a zip of what tools/windows has built, and prints its path. The
# folder lib also gets the libraries that Cairn's own depend on.
pack_for_windows() {
  local name top scratch out status
  name=cairn-$(sed -n 's/^CMAKE_PROJECT_VERSION:STATIC=//p' build/windows/CMakeCache.txt)-windows-x86_64
  out=$(realpath "$1")/$name.zip && scratch=$(mktemp -d) && top=$scratch/$name || return
  cp -r build/windows/library "$top" && cp -r LICENSE README.md CHANGELOG.md docs "$top" &&
    install -D -t "$top/bin" build/windows/bin/{kvd.exe,*.dll} &&
    cp "$windows_root"/lib/lib{leveldb,snappy,capnp,kj,ssl,crypto}.a "$top/lib" &&
    copy_windows_notices "$top/licences" &&
    (cd "$scratch" && cmake -E tar cf "$out" --format=zip "$name") && echo "$out"
  status=$?
  rm -rf "$scratch"
  return "$status"
}
