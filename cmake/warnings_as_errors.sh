#!/bin/sh
# A compiler launcher with the effect of -Werror. That flag is part of ccache's key, so it is added
# only after the compiler has printed something. ccache repeats the warnings of a cached object.
printed=$("$@" 2>&1) && [ -z "$printed" ] && exit 0
exec "$@" -Werror
