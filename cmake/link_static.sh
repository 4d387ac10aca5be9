#!/usr/bin/env bash
# Runs a link command with each shared library replaced by the archive that lies beside it.
set -eu
command=() archives=()
for word in "$@"; do
  if [[ $word =~ ^(/.*/lib[[:alnum:]_]+)(-[0-9.]+)?\.so[0-9.]*$ ]]; then
    archives+=("${BASH_REMATCH[1]}.a")
    if [ ! -e "${archives[-1]}" ]; then
      echo "error: the static link needs ${archives[-1]}; build with Debian's packages" >&2
      exit 1
    fi
  else
    command+=("$word")
  fi
done
# Unlike shared libraries, archives do not say which others they need.
exec "${command[@]}" -Wl,--start-group "${archives[@]}" -Wl,--end-group
