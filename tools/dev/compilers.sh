# shellcheck shell=bash
# Gives a container of Debian a gcc and a CMake that are new enough. They come from conda-forge, and
# use Debian's libraries.

# fetch_compilers DIRECTORY: needs micromamba. CMake has a folder of its own, so that gcc does not
# find the libraries that it brings.
fetch_compilers() {
  local wanted
  for wanted in 'gxx>=16' 'cmake>=4.4'; do
    [ -d "$1/${wanted%>*}/conda-meta" ] ||
      micromamba create -y -p "$1/${wanted%>*}" --override-channels -c conda-forge "$wanted" || return
  done
  rm -f "$1"/gxx/lib/gcc/*/*/specs  # It would put this directory on each program's library path.
}

# install_compilers: makes them the system's defaults, with the libraries that gcc's programs need.
install_compilers() {
  local top=/opt/compilers libraries name
  fetch_compilers "$top" || return
  for name in cc gcc c++ g++; do
    printf '#!/bin/sh\nexec %s --sysroot=/ "$@"\n' "$top/gxx/bin/$name" |
      install /dev/stdin "/usr/local/bin/$name" || return
  done
  ln -sf "$top"/cmake/bin/{cmake,cpack,ctest} /usr/local/bin || return
  libraries=/usr/local/lib/$(uname -m)-linux-gnu
  mkdir -p "$libraries" && ln -sf "$top"/gxx/lib/{libstdc++.so.6,libgcc_s.so.1} "$libraries" && ldconfig
}
