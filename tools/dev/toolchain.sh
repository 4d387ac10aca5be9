# shellcheck shell=bash
# Finds a compiler and the libraries for build/release: what is there, else the system's packages,
# else conda-forge. Sourced in the root of the tree. CAIRN_TOOLCHAIN=conda goes straight to the last.

if [ "$(uname -s)" != Linux ]; then
  echo "error: Cairn is for Linux only; on $(uname -s), build it in a Linux container or virtual machine" >&2
  exit 1
fi
case "${CAIRN_TOOLCHAIN-}" in
  '' | conda) ;;
  *) echo "error: CAIRN_TOOLCHAIN is 'conda' or not set" >&2; exit 2 ;;
esac

. tools/dev/packages.sh

export CCACHE_BASEDIR=$PWD
conda_prefix=$PWD/build/conda
configure_log=build/configure.log

# Uses the environment in build/conda, if an earlier run has made it.
enter_conda() {
  if [ ! -e "$conda_prefix/.complete" ] || [[ $PATH == "$conda_prefix/bin:"* ]]; then return 0; fi
  export PATH=$conda_prefix/bin:$PATH CMAKE_PREFIX_PATH=$conda_prefix
  export CC=$conda_prefix/bin/gcc CXX=$conda_prefix/bin/g++
}

conda_program() {
  local program
  for program in micromamba mamba conda; do
    if have "$program"; then echo "$program" && return; fi
  done
  return 1
}

make_conda_environment() {
  local program create=(env create)
  program=$(conda_program) || return
  if [ "$program" = micromamba ]; then create=(create -y); fi
  echo "making an environment from conda-forge in build/conda with $program"
  rm -rf "$conda_prefix"
  CONDA_ALWAYS_YES=true MAMBA_ALWAYS_YES=true "$program" "${create[@]}" -p "$conda_prefix" \
    -f environment.yml && touch "$conda_prefix/.complete"
}

# configure_release CMAKE-ARGUMENTS...: returns 0 if it worked, 1 if something must be installed,
# and 2 for any other error. A tree keeps its generator, and a new one takes make if there is no Ninja.
configure_release() {
  local generator=''
  if [[ " $* " != *" --fresh "* ]]; then
    generator=$(sed -n 's/^CMAKE_GENERATOR:INTERNAL=//p' build/release/CMakeCache.txt 2>/dev/null)
  fi
  if [ -z "$generator" ]; then
    if have ninja || have ninja-build; then generator=Ninja; else generator='Unix Makefiles'; fi
  fi
  mkdir -p build
  if cmake --preset release -G "$generator" "$@" >"$configure_log" 2>&1; then
    have curl && return
    echo "curl was not found" >>"$configure_log"
    return 1
  fi
  grep -q 'Cairn has found all that it depends on' "$configure_log" || return 1
  cat "$configure_log" >&2
  return 2
}

# provide_required ON|OFF: provides what no build can do without.
provide_required() {
  local tests=-DCAIRN_TESTS=$1 packages=("${build_packages[@]}") status
  if [ "$1" = ON ]; then packages+=("${test_packages[@]}"); fi
  enter_conda
  if [ -z "${CAIRN_TOOLCHAIN-}" ] || [ -e "$conda_prefix/.complete" ]; then
    configure_release "$tests"
    status=$?
    if [ $status -eq 0 ] && ! lacks_etcd_libraries; then
      echo "everything is there; nothing was installed"
    fi
    if [ $status -ne 1 ]; then return $status; fi
  fi
  if [ -n "${CAIRN_TOOLCHAIN-}" ] || [ -e "$conda_prefix/.complete" ]; then
    packages_problem="the environment of conda-forge was asked for"
  elif try_packages "${packages[@]}"; then
    install_optional_packages
    configure_release --fresh "$tests"
    status=$?
    if [ $status -ne 1 ]; then return $status; fi
    packages_problem="CMake does not accept this system's compiler or libraries (see $configure_log)"
  fi
  if ! conda_program >/dev/null; then
    echo "error: $packages_problem. Put micromamba, mamba or conda on the PATH and run this again:" \
      "it then takes everything from conda-forge, needs no root and changes nothing outside of" \
      "build/ but that program's cache. docs/building.md lists what is needed." >&2
    return 1
  fi
  echo "$packages_problem"
  if make_conda_environment && enter_conda && configure_release --fresh "$tests"; then return; fi
  echo "error: the environment from conda-forge could not be made or used; see above and $configure_log" >&2
  return 1
}

lacks_etcd_libraries() { grep -q 'The etcd API is left out' "$configure_log"; }

# provide_toolchain ON|OFF: leaves build/release configured, with or without the tests. A system
# that cannot have the libraries of the etcd API does without that API.
provide_toolchain() {
  provide_required "$1" || return
  lacks_etcd_libraries || return 0
  if [ ! -e "$conda_prefix/.complete" ] && try_packages "${etcd_packages[@]}"; then
    configure_release "-DCAIRN_TESTS=$1" || return
  fi
  if lacks_etcd_libraries; then
    echo "going on without the etcd API, which needs ${etcd_packages[*]}"
  fi
}
